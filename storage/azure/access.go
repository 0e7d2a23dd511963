package azure

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"

	"github.com/spokefs/spokefs/internal/textfile"
	"github.com/spokefs/spokefs/storage/objectstore"
)

// access says where an account is, and how to sign in. Without a key or a SAS token, the machine's identity is used.
type access struct {
	endpoint, account string
	key, sas          string
	anonymous         bool
}

func findAccess(cfg Config) (a access, err error) {
	switch {
	case cfg.Anonymous:
		a.anonymous = true
	case cfg.CredentialsFile != "":
		text, err := textfile.Read(cfg.CredentialsFile)
		if err != nil {
			return a, err
		}
		if a = parseAccess(text); a.key+a.sas == "" {
			return a, fmt.Errorf("%s: want a connection string, an account key or a SAS token", cfg.CredentialsFile)
		}
	default:
		a = parseAccess(cmp.Or(os.Getenv("AZURE_STORAGE_CONNECTION_STRING"),
			os.Getenv("AZURE_STORAGE_KEY"), os.Getenv("AZURE_STORAGE_SAS_TOKEN")))
	}
	a.endpoint = cmp.Or(cfg.Endpoint, a.endpoint)
	if a.account = cmp.Or(a.account, accountOf(a.endpoint), os.Getenv("AZURE_STORAGE_ACCOUNT")); a.account == "" {
		return a, errors.New(`no storage account is named: set endpoint = "https://ACCOUNT.blob.core.windows.net"`)
	}
	a.endpoint = cmp.Or(a.endpoint, "https://"+a.account+".blob.core.windows.net")
	return a, nil
}

// accountOf returns the account in an endpoint: the first label of its host or, as with an emulator, its path.
func accountOf(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return ""
	}
	if path := strings.Trim(u.Path, "/"); path != "" || net.ParseIP(u.Hostname()) != nil {
		return path
	}
	label, _, _ := strings.Cut(u.Hostname(), ".")
	return label
}

// parseAccess accepts a connection string, an account key or a SAS token, bare or as shell assignments.
func parseAccess(text string) (a access) {
	protocol, suffix := "https", ""
	for line := range strings.Lines(text) {
		line = strings.TrimPrefix(strings.TrimSpace(line), "export ")
		name, rest, _ := strings.Cut(line, "=")
		if name = strings.TrimSpace(name); strings.HasPrefix(name, "AZURE_") {
			line = strings.TrimSpace(rest)
		}
		switch line = strings.Trim(line, `"'`); {
		case line == "" || line[0] == '#':
			continue
		case name == "AZURE_STORAGE_ACCOUNT":
			a.account = line
			continue
		}
		for field := range strings.SplitSeq(line, ";") {
			field = strings.TrimSpace(field)
			switch name, value, _ := strings.Cut(field, "="); strings.ToLower(name) {
			case "accountname":
				a.account = value
			case "accountkey":
				a.key = value
			case "sharedaccesssignature":
				a.sas = strings.TrimPrefix(value, "?")
			case "blobendpoint":
				a.endpoint = value
			case "defaultendpointsprotocol":
				protocol = value
			case "endpointsuffix":
				suffix = value
			default:
				a.takeBare(field)
			}
		}
	}
	if a.endpoint == "" && a.account != "" && suffix != "" {
		a.endpoint = protocol + "://" + a.account + ".blob." + suffix
	}
	return a
}

// takeBare takes a SAS token, the URL that has one, or an account key.
func (a *access) takeBare(text string) {
	query := text[strings.Index(text, "?")+1:]
	if fields, _ := url.ParseQuery(query); fields.Has("sig") {
		a.sas = query
	} else if key, err := base64.StdEncoding.DecodeString(text); err == nil && len(key) >= 32 {
		a.key = text
	}
}

func (a access) usesIdentity() bool { return !a.anonymous && a.key+a.sas == "" }

func (a access) open(web *http.Client) (*service.Client, error) {
	target := strings.TrimSuffix(a.endpoint, "/") + "/"
	options := &service.ClientOptions{Transport: web, Retry: policy.RetryOptions{MaxRetries: -1}}
	switch {
	case a.anonymous:
		return service.NewClientWithNoCredential(target, options)
	case a.key != "":
		key, err := service.NewSharedKeyCredential(a.account, a.key)
		if err != nil {
			return nil, err
		}
		return service.NewClientWithSharedKeyCredential(target, key, options)
	case a.sas != "":
		return service.NewClientWithNoCredential(target+"?"+a.sas, options)
	}
	identity, err := azidentity.NewDefaultAzureCredential(nil)
	if err != nil {
		return nil, err
	}
	return service.NewClient(target, machineIdentity{identity}, options)
}

// machineIdentity shortens the SDK's report that no source of credentials exists, which has several lines for each.
type machineIdentity struct{ azcore.TokenCredential }

// GetToken implements azcore.TokenCredential.
func (m machineIdentity) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := m.TokenCredential.GetToken(ctx, o)
	if _, refused := errors.AsType[*azidentity.AuthenticationFailedError](err); err != nil && !refused && ctx.Err() == nil {
		return token, objectstore.ErrNoneFound
	}
	return token, err
}
