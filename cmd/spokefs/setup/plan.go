package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/system"
)

// Plan is a provisioning file: the namespaces and tokens that a hub provides without an operator
// (docs/operate/provisioning.md).
type Plan struct {
	// Exactly one of Directory and Kubernetes says where the tokens are stored.
	Directory  string `toml:"directory"`
	Kubernetes bool   `toml:"kubernetes"`

	// RecoveryKeySecret, if set, names the Secret that gets the hub's recovery key.
	RecoveryKeySecret string `toml:"recovery_key_secret"`

	Namespaces []PlannedNamespace `toml:"namespace"`
	JoinTokens []PlannedJoinToken `toml:"join_token"`
	APITokens  []PlannedAPIToken  `toml:"api_token"`
}

// PlannedNamespace is a namespace that is created, with a portal of the same name, if it does not exist.
type PlannedNamespace struct {
	Name       string         `toml:"name"`
	NFSClients []netip.Prefix `toml:"nfs_clients"`
}

// PlannedJoinToken is a join token that any number of a spoke's nodes may use.
type PlannedJoinToken struct {
	Secret     string          `toml:"secret"`
	TTL        config.Duration `toml:"ttl"`
	Spoke      string          `toml:"spoke"`
	Namespaces []string        `toml:"namespaces"`
	ReadOnly   bool            `toml:"read_only"`
	// Direct gives new grants direct reads and writes, if the hub can offer both.
	Direct bool `toml:"direct"`
	// Address replaces that of the hub node that creates the token, which may be down when the token is used.
	Address string `toml:"address"`
}

// join returns the request for the token. A grant that exists keeps its options.
func (t PlannedJoinToken) join(direct bool) admin.Join {
	j := admin.Join{Spoke: t.Spoke, TTL: t.TTL.Duration, Uses: system.MaxUses}
	for _, name := range t.Namespaces {
		g := system.Grant{Namespace: name, ReadOnly: t.ReadOnly, DirectReads: direct, DirectWrites: direct && !t.ReadOnly}
		j.Grants = append(j.Grants, g)
	}
	return j
}

// PlannedAPIToken is an API token of a user who is an admin of some namespaces, or else of the whole hub.
type PlannedAPIToken struct {
	Secret     string          `toml:"secret"`
	TTL        config.Duration `toml:"ttl"`
	User       string          `toml:"user"`
	Namespaces []string        `toml:"namespaces"`
	WholeHub   bool            `toml:"whole_hub"`
}

func (t PlannedAPIToken) roles() (roles system.Roles) {
	if t.WholeHub {
		return system.Roles{{Role: system.Admin}}
	}
	for _, name := range t.Namespaces {
		roles = append(roles, system.RoleBinding{Role: system.Admin, Namespace: name})
	}
	return roles
}

// The lifetimes of planned tokens.
const (
	defaultTTL = 30 * 24 * time.Hour
	minTTL     = time.Minute
	maxTTL     = 366 * 24 * time.Hour
)

// LoadPlan reads and validates a provisioning file.
func LoadPlan(path string) (Plan, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Plan{}, err
	}
	p, err := ParsePlan(text)
	if err != nil {
		return p, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

// ParsePlan is LoadPlan for the text of a file.
func ParsePlan(text []byte) (p Plan, err error) {
	err = toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&p)
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		return p, fmt.Errorf("unknown key %q", strings.Join(unknown.Errors[0].Key(), "."))
	} else if bad, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := bad.Position()
		return p, fmt.Errorf("line %d: %w", line, err)
	} else if err != nil {
		return p, err
	}
	for i := range p.JoinTokens {
		p.JoinTokens[i].TTL.Duration = cmp.Or(p.JoinTokens[i].TTL.Duration, defaultTTL)
	}
	for i := range p.APITokens {
		p.APITokens[i].TTL.Duration = cmp.Or(p.APITokens[i].TTL.Duration, defaultTTL)
	}
	return p, p.validate()
}

// validSecret accepts what is both the name of a Kubernetes Secret and one element of a path.
var validSecret = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,251}[a-z0-9])?$`)

func (p Plan) validate() error {
	var errs []error
	if p.Kubernetes == (p.Directory != "") || p.Directory != "" && !filepath.IsAbs(p.Directory) {
		errs = append(errs, errors.New("set either directory, to an absolute path, or kubernetes = true"))
	}
	for _, n := range p.Namespaces {
		errs = append(errs, CheckName("namespace.name", n.Name))
	}
	var secrets []string
	if name := p.RecoveryKeySecret; name != "" {
		if secrets = append(secrets, name); !validSecret.MatchString(name) {
			errs = append(errs, fmt.Errorf("recovery_key_secret must be a name from a-z, 0-9 and -, got %q", name))
		}
	}
	checkToken := func(table, secret string, ttl time.Duration, namespaces []string) {
		if !validSecret.MatchString(secret) || slices.Contains(secrets, secret) {
			errs = append(errs, fmt.Errorf("%s.secret must be a name from a-z, 0-9 and - that no other token has, got %q", table, secret))
		}
		secrets = append(secrets, secret)
		if ttl < minTTL || ttl > maxTTL {
			errs = append(errs, fmt.Errorf("%s.ttl must be from 1m to 366d, got %v", table, ttl))
		}
		for _, name := range namespaces {
			errs = append(errs, CheckName(table+".namespaces", name))
		}
	}
	for _, t := range p.JoinTokens {
		checkToken("join_token", t.Secret, t.TTL.Duration, t.Namespaces)
		errs = append(errs, CheckName("join_token.spoke", t.Spoke))
		if len(t.Namespaces) == 0 {
			errs = append(errs, fmt.Errorf("join_token %q needs namespaces", t.Secret))
		}
		if host, port, _ := net.SplitHostPort(t.Address); t.Address != "" && (host == "" || port == "") {
			errs = append(errs, fmt.Errorf("join_token.address must be host:port, got %q", t.Address))
		}
	}
	var users []string
	for _, t := range p.APITokens {
		checkToken("api_token", t.Secret, t.TTL.Duration, t.Namespaces)
		if t.User == "" || slices.Contains(users, t.User) {
			errs = append(errs, fmt.Errorf("api_token.user must name a user that no other token has, got %q", t.User))
		}
		users = append(users, t.User)
		if t.WholeHub == (len(t.Namespaces) > 0) {
			errs = append(errs, fmt.Errorf("api_token %q needs either namespaces or whole_hub = true", t.Secret))
		}
	}
	return errors.Join(errs...)
}
