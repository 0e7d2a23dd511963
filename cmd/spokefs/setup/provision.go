package setup

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// provisionEvery is the time between two rounds of a Provisioner that has succeeded once, and retryEvery the time
	// between other attempts.
	provisionEvery, retryEvery = 10 * time.Second, time.Second
	// attemptTimeout bounds one round or attempt.
	attemptTimeout = 2 * time.Minute
)

// Provisioner carries out a provisioning file at a hub node. It only adds and renews: what leaves the file stays in the hub.
type Provisioner struct {
	File        string // read again in each round
	Hub         *admin.Client
	Authority   []byte // the hub's certificate authority, in DER
	RecoveryKey string // as text; empty if the bucket is encrypted
	Store       SecretStore
	Log         *slog.Logger
	Now         func() time.Time

	// What a failed round has left half done.
	unfinished map[string]bool   // namespaces
	unsaved    map[string]Secret // tokens; reusing them keeps a store that cannot be written from exhausting the hub's limits
}

// Run repeats Round until ctx ends.
func (p *Provisioner) Run(ctx context.Context) {
	wait, lastFailure := retryEvery, ""
	for retry.Sleep(ctx, wait) {
		if err := p.Round(ctx); err == nil {
			wait, lastFailure = provisionEvery, ""
		} else if ctx.Err() == nil && err.Error() != lastFailure {
			lastFailure = err.Error()
			p.Log.Warn("cannot provision; will retry", "err", err)
		}
	}
}

// Round creates what is missing and renews what is due. Of a hub's nodes, only the system group's leader does that.
func (p *Provisioner) Round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	plan, err := LoadPlan(p.File)
	if err != nil {
		return err
	}
	status, err := p.Hub.Status(ctx)
	if err != nil {
		return err
	}
	if p.unfinished == nil {
		p.unfinished, p.unsaved = map[string]bool{}, map[string]Secret{}
	}
	i := slices.IndexFunc(status.Groups, func(g admin.Group) bool { return g.Name == "system" })
	if i < 0 || status.Groups[i].Leader == "" {
		return errors.New("the hub has no leader")
	}
	leading := status.Groups[i].Leading
	var errs []error
	for _, n := range plan.Namespaces {
		if leading || p.unfinished[n.Name] {
			errs = append(errs, about("namespace "+n.Name, p.ensureNamespace(ctx, n)))
		}
	}
	if !leading {
		return errors.Join(errs...)
	}
	if name := plan.RecoveryKeySecret; name != "" && p.RecoveryKey != "" {
		errs = append(errs, about("secret "+name, p.ensureRecoveryKey(ctx, name)))
	}
	for _, t := range plan.JoinTokens {
		errs = append(errs, about("secret "+t.Secret, p.ensureJoinToken(ctx, t)))
	}
	for _, t := range plan.APITokens {
		errs = append(errs, about("secret "+t.Secret, p.ensureAPIToken(ctx, t)))
	}
	return errors.Join(errs...)
}

func about(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", what, err)
}

// ensureNamespace does what 'namespace create' does, and leaves a namespace that exists alone.
func (p *Provisioner) ensureNamespace(ctx context.Context, n PlannedNamespace) error {
	namespaces, err := p.Hub.Namespaces(ctx)
	if err != nil {
		return err
	}
	exists := slices.ContainsFunc(namespaces, func(x admin.NamespaceInfo) bool { return x.Name == n.Name })
	if exists && !p.unfinished[n.Name] {
		return nil
	}
	portals, err := p.Hub.Portals(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(portals, func(x system.Portal) bool { return x.Name == n.Name && x.Namespace != n.Name }) {
		return errors.New("a portal of that name exports another namespace")
	}
	p.unfinished[n.Name] = true
	if !exists {
		if err := p.Hub.CreateNamespace(ctx, n.Name); err != nil {
			return err
		}
	}
	if err := p.Hub.SetPortal(ctx, system.Portal{Name: n.Name, Namespace: n.Name, Path: "/", Clients: n.NFSClients}); err != nil {
		return err
	}
	if err := p.Hub.SetAccess(ctx, admin.Access{Portal: n.Name, Path: "/", Mode: 0o1777}); err != nil {
		return err
	}
	if err := p.Hub.SetSchedule(ctx, admin.DefaultSchedule(n.Name)); err != nil {
		return err
	}
	delete(p.unfinished, n.Name)
	p.Log.Info("created a namespace and its portal, with hourly snapshots for a day", "namespace", n.Name)
	return nil
}

// ensureRecoveryKey adds the key to those in a Secret, which may have the only copy of an earlier hub's.
func (p *Provisioner) ensureRecoveryKey(ctx context.Context, name string) error {
	s, err := p.Store.Read(ctx, name)
	keys := strings.Fields(string(s[keyRecovery]))
	if err != nil || slices.Contains(keys, p.RecoveryKey) {
		return err
	}
	return p.Store.Write(ctx, name, Secret{keyRecovery: []byte(strings.Join(append(keys, p.RecoveryKey), "\n") + "\n")})
}

func (p *Provisioner) ensureJoinToken(ctx context.Context, t PlannedJoinToken) error {
	spokes, err := p.Hub.Spokes(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(spokes, func(s system.Spoke) bool { return s.Name == t.Spoke })
	if i >= 0 && spokes[i].Revoked { // a new token would readmit it
		return fmt.Errorf("spoke %s is revoked: readmit it with 'spokefs spoke token', or remove it from %s", t.Spoke, p.File)
	}
	request := p.digest(t.Spoke, t.Namespaces, t.ReadOnly, t.Address, t.TTL.Duration)
	known := func(Secret) bool { return i >= 0 }
	return p.ensureSecret(ctx, t.Secret, request, t.TTL.Duration, known, func() (Secret, error) {
		text, err := p.Hub.Token(ctx, t.join(t.Direct))
		if t.Direct && fabric.CodeOf(err) == fabric.Precondition {
			p.Log.Warn("the spoke gets no direct reads and writes", "spoke", t.Spoke, "err", err)
			text, err = p.Hub.Token(ctx, t.join(false))
		}
		if err != nil {
			return nil, err
		}
		token, err := identity.ParseToken(text)
		if t.Address != "" {
			token.Hub = t.Address
		}
		return Secret{keyToken: []byte(token.Text())}, err
	})
}

func (p *Provisioner) ensureAPIToken(ctx context.Context, t PlannedAPIToken) error {
	tokens, err := p.Hub.APITokens(ctx, t.User)
	if err != nil {
		return err
	}
	known := func(s Secret) bool {
		return slices.ContainsFunc(tokens, func(x admin.APIToken) bool { return x.Name == string(s[keyName]) })
	}
	return p.ensureSecret(ctx, t.Secret, p.digest(t.User, t.roles(), t.TTL.Duration), t.TTL.Duration, known, func() (Secret, error) {
		users, err := p.Hub.Users(ctx)
		if err != nil {
			return nil, err
		}
		user := admin.User{Name: t.User}
		if i := slices.IndexFunc(users, func(u admin.User) bool { return u.Name == t.User }); i >= 0 {
			user = users[i] // a user who was disabled stays so
		}
		if !slices.Equal(user.Roles, t.roles()) {
			user.Roles = t.roles()
			if err := p.Hub.SetUser(ctx, user); err != nil {
				return nil, err
			}
		}
		// A token with its own roles cannot create further tokens for its user.
		name := "provisioned-" + strings.ToLower(rand.Text()[:10])
		token, err := p.Hub.CreateAPIToken(ctx, admin.TokenRequest{User: t.User, Name: name, TTL: t.TTL.Duration, Roles: t.roles()})
		authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Authority})
		return Secret{keyToken: []byte(token.Secret), keyName: []byte(name), keyAuthority: authority}, err
	})
}

// digest identifies a request for a token at this hub.
func (p *Provisioner) digest(request ...any) string {
	sum := sha256.Sum256(fmt.Appendln(slices.Clone(p.Authority), request...))
	return hex.EncodeToString(sum[:16])
}

// ensureSecret replaces a Secret that needs renewal, or whose token the hub does not know. The old token stays valid
// until it expires, because its users may take a while to see the new one.
func (p *Provisioner) ensureSecret(
	ctx context.Context, name, request string, ttl time.Duration, known func(Secret) bool, create func() (Secret, error),
) error {
	now := p.Now()
	current := func(s Secret) bool { return !needsRenewal(s, request, ttl, now) && known(s) }
	s, err := p.Store.Read(ctx, name)
	if err != nil || current(s) {
		return err
	}
	if s = p.unsaved[name]; !current(s) {
		if s, err = create(); err != nil {
			return err
		}
		s[keyRequest], s[keyExpires] = []byte(request), []byte(now.Add(ttl).UTC().Format(time.RFC3339))
		p.unsaved[name] = s
	}
	if err := p.Store.Write(ctx, name, s); err != nil {
		return err
	}
	delete(p.unsaved, name)
	p.Log.Info("stored a new token", "secret", name, "expires", string(s[keyExpires]))
	return nil
}
