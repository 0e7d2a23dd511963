package system

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/invariant"
)

// Kinds of records: the first byte of a key; the name follows.
const (
	kindNamespace byte = 'n'
	kindPortal    byte = 'p'
	kindSpoke     byte = 's'
	kindToken     byte = 't'
	kindKey       byte = 'k'
	kindMember    byte = 'm' // by ID
	kindLevel     byte = 'v' // without a name
	kindRemovals  byte = 'r' // without a name
	kindUser      byte = 'u'
	kindGroup     byte = 'g'
	kindAPIToken  byte = 'a' // by hash

	kindJournalCopy byte = 'j' // by node and namespace
)

func key(kind byte, name string) []byte { return append([]byte{kind}, name...) }

// get reads one record. It panics if the record does not decode, because we encoded it and the store has checksums.
func get[T any](v kv.View, kind byte, name string) (r T, ok bool) {
	p, ok := v.Get(key(kind, name))
	if !ok {
		return r, false
	}
	if err := decode(p, &r); err != nil {
		panic(fmt.Sprintf("system: record %c %q: %v", kind, name, err))
	}
	openSecrets(v, &r)
	return r, true
}

func list[T any](v kv.View, kind byte) iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, p := range v.Scan([]byte{kind}, []byte{kind + 1}) {
			var r T
			if err := decode(p, &r); err != nil {
				panic(fmt.Sprintf("system: record of kind %c: %v", kind, err))
			}
			if openSecrets(v, &r); !yield(r) {
				return
			}
		}
	}
}

func count(v kv.View, kind byte) int {
	n := 0
	for range v.Scan([]byte{kind}, []byte{kind + 1}) {
		n++
	}
	return n
}

// Namespaces, lists the namespaces by name.
func Namespaces(v kv.View) iter.Seq[Namespace] { return list[Namespace](v, kindNamespace) }

// Portals lists the portals by name.
func Portals(v kv.View) iter.Seq[Portal] { return list[Portal](v, kindPortal) }

// Spokes lists the spokes by name.
func Spokes(v kv.View) iter.Seq[Spoke] { return list[Spoke](v, kindSpoke) }

// Members lists the hub's nodes by ID, without those that were removed.
func Members(v kv.View) iter.Seq[Member] {
	return func(yield func(Member) bool) {
		for m := range list[Member](v, kindMember) {
			if !m.Removed && !yield(m) {
				return
			}
		}
	}
}

// GetMember reads a hub node by its ID, even if it was removed.
func GetMember(v kv.View, id string) (Member, bool) { return get[Member](v, kindMember, id) }

// Keys lists the S3 keys by access key.
func Keys(v kv.View) iter.Seq[Key] { return list[Key](v, kindKey) }

// GetNamespace reads one namespace.
func GetNamespace(v kv.View, name string) (Namespace, bool) {
	return get[Namespace](v, kindNamespace, name)
}

// GetPortal reads one portal.
func GetPortal(v kv.View, name string) (Portal, bool) { return get[Portal](v, kindPortal, name) }

// GetSpoke reads one spoke.
func GetSpoke(v kv.View, name string) (Spoke, bool) { return get[Spoke](v, kindSpoke, name) }

// GetKey reads one S3 key.
func GetKey(v kv.View, access string) (Key, bool) { return get[Key](v, kindKey, access) }

// Apply carries out an encoded command and returns the encoded result. It panics if the command has a field or a version
// that this release does not know, because skipping it would lose a change that the hub has acknowledged.
func Apply(v kv.View, _ uint64, cmd []byte) []byte {
	r := applyEncoded(v, cmd)
	r.Version = Version
	return encode(r)
}

func applyEncoded(v kv.View, cmd []byte) Result {
	var c Command
	switch err := decode(cmd, &c); {
	case errors.Is(err, fabric.Invalid) && json.Unmarshal(cmd, new(Command)) == nil:
		invariant.Violated("the system group's log has a command with a field that this release does not know: %v", err)
	case err != nil: // too large or malformed, so every release has refused it
		return Result{Code: fabric.CodeOf(err), Why: err.Error()}
	case c.Version != Version:
		invariant.Violated("the system group's log has a command of version %d, which this release cannot read", c.Version)
	}
	if c.For != "" {
		if r := confine(v, &c); r.Code != fabric.OK {
			return r
		}
	}
	return apply(v, &c)
}

func apply(v kv.View, c *Command) Result {
	switch {
	case c.CreateNamespace != nil:
		return createNamespace(v, c.CreateNamespace)
	case c.SetPortal != nil:
		return setPortal(v, c.SetPortal)
	case c.SealSecret != nil:
		return sealSecret(v, c.SealSecret)
	case c.RemovePortal != "":
		return removePortal(v, c.RemovePortal)
	case c.SetSpoke != nil:
		return setSpoke(v, c.SetSpoke, c.Was, c.Wall)
	case c.RemoveSpoke != "":
		return removeSpoke(v, c.RemoveSpoke)
	case c.CreateToken != nil:
		return createToken(v, c.CreateToken, c.Wall)
	case c.RedeemToken != nil:
		return redeem(v, c.RedeemToken, c.Wall)
	case c.SetKey != nil:
		return setKey(v, c.SetKey)
	case c.RemoveKey != "":
		return remove(v, kindKey, c.RemoveKey)
	case c.UseKeys != nil:
		return useKeys(v, *c.UseKeys)
	case c.SetMember != nil:
		return setMember(v, c.SetMember)
	case c.RemoveMember != "":
		return removeMember(v, c.RemoveMember)
	case c.Raise != 0:
		return raise(v, c.Raise)
	case c.Reborn:
		return reborn(v)
	case c.Promote != nil:
		return promote(v, c.Promote)
	case c.RemoveNamespace != nil:
		return keepingLimited(v, func() Result { return removeNamespace(v, c.RemoveNamespace) })
	case c.SetUser != nil:
		return setUser(v, c.SetUser)
	case c.RemoveUser != "":
		return removeUser(v, c.RemoveUser)
	case c.SetPassword != nil:
		return setPassword(v, c.SetPassword)
	case c.SetGroup != nil:
		return keepingLimited(v, func() Result { return setGroup(v, c.SetGroup) })
	case c.RemoveGroup != "":
		return keepingLimited(v, func() Result { return removeGroup(v, c.RemoveGroup) })
	case c.CreateAPIToken != nil:
		return createAPIToken(v, c.CreateAPIToken, c.Wall)
	case c.RemoveAPIToken != "":
		return remove(v, kindAPIToken, c.RemoveAPIToken)
	case c.SetEgressPrice != nil:
		return setEgressPrice(v, c.SetEgressPrice)
	case c.SetJournalCopy != nil:
		return setJournalCopy(v, c.SetJournalCopy, c.Wall)
	case c.AddSSHKey != nil:
		return addSSHKey(v, c.AddSSHKey)
	case c.RemoveSSHKey != nil:
		return removeSSHKey(v, c.RemoveSSHKey)
	case c.SetSMBPassword != nil:
		return setSMBPassword(v, c.SetSMBPassword)
	case c.SetTenant != nil:
		return setTenant(v, c.SetTenant, c.Wall)
	case c.RemoveTenant != "":
		return removeTenant(v, c.RemoveTenant)
	case c.SetAllotment != nil:
		return setAllotment(v, c.SetAllotment)
	case c.Residency != nil:
		return applyResidency(v, c.Residency, c.Wall)
	}
	return fail(fabric.Invalid, "an empty command")
}

func fail(code fabric.Code, format string, args ...any) Result {
	return Result{Code: code, Why: fmt.Sprintf(format, args...)}
}

// room refuses a new record if its kind is at its limit.
func room(v kv.View, kind byte, name string, limit int) (Result, bool) {
	if _, ok := v.Get(key(kind, name)); ok || count(v, kind) < limit {
		return Result{}, true
	}
	return fail(fabric.NoSpace, "the limit of %d is reached", limit), false
}

func createNamespace(v kv.View, n *Namespace) Result {
	if code := checkName(n.Info.Name); code != fabric.OK {
		return fail(code, "a namespace name must be 3 to %d characters from a-z, 0-9 and -, with no - at either end", MaxName)
	}
	if n.Info.ID == 0 || n.Info.History == 0 || n.Info.Chunking.Algorithm == 0 {
		return fail(fabric.Invalid, "a namespace needs an ID, a history and chunking parameters")
	}
	for other := range Namespaces(v) {
		if other.Info.Name != n.Info.Name && other.Info.ID == n.Info.ID {
			return fail(fabric.Exist, "ID %#x is already used by namespace %s", n.Info.ID, other.Info.Name)
		}
	}
	if old, ok := GetNamespace(v, n.Info.Name); ok {
		if old.Info == n.Info {
			return Result{}
		}
		return fail(fabric.Exist, "namespace %s exists", n.Info.Name)
	}
	if r := admitNamespace(v, n); r.Code != fabric.OK {
		return r
	}
	if r, ok := room(v, kindNamespace, n.Info.Name, MaxNamespaces); !ok {
		return r
	}
	n.Generation = GetRemovals(v).Count
	v.Set(key(kindNamespace, n.Info.Name), encode(n))
	return Result{}
}

func setPortal(v kv.View, p *Portal) Result {
	if code := checkName(p.Name); code != fabric.OK {
		return fail(code, "portal %q: a name must be 3 to %d characters from a-z, 0-9 and -, with no - at either end", p.Name, MaxName)
	}
	if code := p.check(); code != fabric.OK {
		return fail(code, "portal %q: its path must be absolute and clean, and its protocols among %v", p.Name, fabric.Protocols())
	}
	if min(p.StaleOK, p.OrphanHold, p.HoldMax, p.FailAfter) < 0 || p.HoldMax > 0 && !p.DurableAtSpoke {
		return fail(fabric.Invalid, "portal %q: no duration can be negative, and hold-max needs durable=spoke", p.Name)
	}
	if !slices.Contains([]string{"", "off", "frugal", "balanced", "eager"}, p.Prefetch) {
		return fail(fabric.Invalid, "portal %q: invalid prefetch mode %q: want off, frugal, balanced or eager", p.Name, p.Prefetch)
	}
	if p.Umask != "" && p.umask() == nil {
		return fail(fabric.Invalid, "portal %q: the umask must be an octal number from 000 to 077, such as 002, got %.20q", p.Name, p.Umask)
	}
	if r := p.checkSnapshot(); r.Code != fabric.OK {
		return r
	}
	if _, ok := GetNamespace(v, p.Namespace); !ok {
		return fail(fabric.NotExist, "namespace %q does not exist", p.Namespace)
	}
	if r := admitPortal(v, p); r.Code != fabric.OK {
		return r
	}
	if r, ok := room(v, kindPortal, p.Name, MaxPortals); !ok {
		return r
	}
	if old, ok := GetPortal(v, p.Name); ok && old.Namespace != p.Namespace { // it is another portal then
		unlistPortals(v, TenantOf(v, old.Namespace), p.Name)
	}
	v.Set(key(kindPortal, p.Name), encode(p))
	return Result{}
}

func createToken(v kv.View, t *Token, now fabric.Time) Result {
	if t.Uses < 1 || t.Uses > MaxUses || t.Expires <= now {
		return fail(fabric.Invalid, "a token needs 1 to %d uses and an expiry time in the future", MaxUses)
	}
	if _, ok := GetSpoke(v, t.Spoke); !ok && t.Spoke != HubRole {
		return fail(fabric.NotExist, "spoke %q does not exist", t.Spoke)
	}
	var past [][]byte // expired tokens are deleted to make room
	for old := range list[Token](v, kindToken) {
		if old.Expires <= now {
			past = append(past, key(kindToken, string(old.Hash[:])))
		}
	}
	for _, k := range past {
		v.Delete(k)
	}
	if r, ok := room(v, kindToken, string(t.Hash[:]), MaxTokens); !ok {
		return r
	}
	v.Set(key(kindToken, string(t.Hash[:])), encode(t))
	return Result{}
}

// redeem returns the same Denied for every problem, so that an unauthenticated caller learns nothing.
func redeem(v kv.View, r *Redeem, now fabric.Time) Result {
	t, ok := get[Token](v, kindToken, string(r.Hash[:]))
	if !ok || t.Spoke != r.Spoke || t.Expires <= now || t.Uses < 1 {
		return fail(fabric.Denied, "the join token is unknown, used or expired")
	}
	s, ok := GetSpoke(v, t.Spoke)
	if t.Spoke != HubRole && (!ok || s.Revoked) {
		return fail(fabric.Denied, "the spoke is revoked")
	}
	if t.Uses--; t.Uses == 0 {
		v.Delete(key(kindToken, string(t.Hash[:])))
	} else {
		v.Set(key(kindToken, string(t.Hash[:])), encode(t))
	}
	return Result{Spoke: &s}
}

// setMember adds a hub node, or updates its addresses and versions.
func setMember(v kv.View, m *Member) Result {
	if code := m.check(); code != fabric.OK {
		return fail(code, "node %q: the name must be 3 to %d characters from a-z, 0-9 and -, and both addresses are required",
			m.Name, MaxName)
	}
	if old, ok := GetMember(v, m.ID); ok && old.Removed {
		return fail(fabric.Denied, "node %s was removed; start it with an empty data directory to join again", old.Name)
	}
	if r := Fits(v, m.Name, m.Versions()); r.Code != fabric.OK {
		return r
	}
	n := 0
	for other := range Members(v) {
		if other.ID == m.ID {
			continue
		}
		if n++; other.Name == m.Name {
			return fail(fabric.Exist, "another node is called %s: remove that one first", m.Name)
		}
	}
	if n >= MaxMembers || count(v, kindMember) >= maxRemoved {
		return fail(fabric.NoSpace, "a hub can have at most %d nodes", MaxMembers)
	}
	v.Set(key(kindMember, m.ID), encode(m))
	return Result{}
}

// removeMember marks a hub node as removed. Its ID is never reused.
func removeMember(v kv.View, name string) Result {
	n, gone := 0, Member{}
	for m := range Members(v) {
		if n++; m.Name == name {
			gone = m
		}
	}
	switch {
	case gone.ID == "":
		return fail(fabric.NotExist, "no node is called %s", name)
	case n == 1:
		return fail(fabric.Invalid, "%s is the hub's last node", name)
	}
	gone.Removed = true
	v.Set(key(kindMember, gone.ID), encode(gone))
	return Result{}
}

// reborn forgets the hub's nodes after a restore.
func reborn(v kv.View) Result {
	v.DeleteRange([]byte{kindMember}, []byte{kindMember + 1})
	for _, n := range slices.Collect(Namespaces(v)) {
		n.First = nil
		v.Set(key(kindNamespace, n.Info.Name), encode(n))
	}
	return Result{}
}

func remove(v kv.View, kind byte, name string) Result {
	v.Delete(key(kind, name))
	return Result{}
}
