package setup

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"
)

// The hub's service has neither the environment nor the home directory of whoever sets it up. So the set-up saves what
// the service can use of them, and checks the bucket without the rest.

var (
	// savedVariables go into the unit's EnvironmentFile.
	savedVariables = []string{
		"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy", "AWS_EC2_METADATA_DISABLED",
		"AZURE_STORAGE_ACCOUNT", "AZURE_AUTHORITY_HOST", "AZURE_TENANT_ID", "AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET",
	}
	// bundleVariables name files of certificates. Those are copied, because the service cannot see home directories.
	bundleVariables = []string{"AWS_CA_BUNDLE", "SSL_CERT_FILE"}
	// hiddenPrefixes begin the names of the other variables that decide how a bucket is reached.
	hiddenPrefixes = []string{"AWS_", "AZURE_", "GOOGLE_", "CLOUDSDK_", "SSL_CERT_"}
	// withoutHome keeps the clouds' libraries from the user's logins.
	withoutHome = []string{"HOME=/nonexistent", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull}
)

// credentialsFromHome returns the text of a credentials file for the user's login to a cloud. It returns "" if there is
// none, or if the login is not a key that can be saved.
func credentialsFromHome(ctx context.Context, kind string) string {
	switch kind {
	case "s3":
		return savedAWSKey(ctx)
	case "gcs":
		text, _ := os.ReadFile(filepath.Join(os.Getenv("HOME"), ".config/gcloud/application_default_credentials.json"))
		return string(text)
	}
	return ""
}

// savedAWSKey returns the key of the AWS profile that is in use, and none of the other profiles'.
func savedAWSKey(ctx context.Context) string {
	home := os.Getenv("HOME")
	profile, err := awsconfig.LoadSharedConfigProfile(ctx, cmp.Or(os.Getenv("AWS_PROFILE"), "default"),
		func(o *awsconfig.LoadSharedConfigOptions) {
			o.ConfigFiles = []string{cmp.Or(os.Getenv("AWS_CONFIG_FILE"), home+"/.aws/config")}
			o.CredentialsFiles = []string{cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), home+"/.aws/credentials")}
		})
	key := profile.Credentials
	if err != nil || profile.RoleARN != "" || !key.HasKeys() || key.SessionToken != "" {
		return ""
	}
	return fmt.Sprintf("AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", key.AccessKeyID, key.SecretAccessKey)
}

// saveEnvironment writes the unit's EnvironmentFile unless it would be empty, and returns its variables as NAME=VALUE.
func (r *Result) saveEnvironment() (saved []string, err error) {
	for _, name := range slices.Concat(savedVariables, bundleVariables) {
		value := os.Getenv(name)
		if value == "" {
			continue
		}
		if slices.Contains(bundleVariables, name) {
			bundle, err := os.ReadFile(value)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			value = r.secretFile(strings.ToLower(name) + ".pem")
			if err := r.create(value, string(bundle), 0o644); err != nil {
				return nil, err
			}
		}
		saved = append(saved, name+"="+value)
	}
	if len(saved) == 0 {
		return nil, nil
	}
	return saved, r.create(r.secretFile("env"), environmentFile(saved), 0o600)
}

// environmentFile quotes each value, in a way that systemd and a shell read alike.
func environmentFile(variables []string) string {
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", `$`, `\$`)
	var text strings.Builder
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		text.WriteString(name + `="` + escape.Replace(value) + "\"\n")
	}
	return text.String()
}

// asService runs check in the environment that the service will have, given what was saved for it.
func asService(saved []string, check func() error) error {
	own := os.Environ()
	defer setEnvironment(own)
	hidden := func(variable string) bool {
		return slices.ContainsFunc(hiddenPrefixes, func(prefix string) bool { return strings.HasPrefix(variable, prefix) })
	}
	setEnvironment(slices.Concat(slices.DeleteFunc(slices.Clone(own), hidden), withoutHome, saved))
	return check()
}

func setEnvironment(variables []string) {
	os.Clearenv()
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		os.Setenv(name, value)
	}
}
