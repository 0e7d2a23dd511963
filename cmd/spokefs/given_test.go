package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/cmd/spokefs/control/ops"
	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/admin"
)

func TestOnlyResetsAcceptAnEmptyValue(t *testing.T) {
	var accepted []string
	var visit func(*kong.Node)
	visit = func(command *kong.Node) {
		for _, child := range command.Children {
			visit(child)
		}
		if !slices.ContainsFunc(command.Flags, func(f *kong.Flag) bool { return f.Name == "context" }) {
			return
		}
		var given []*kong.Path
		for _, f := range command.Flags {
			given = append(given, &kong.Path{Flag: f})
		}
		for _, arg := range command.Positional {
			given = append(given, &kong.Path{Positional: arg})
		}
		for _, p := range given {
			value := p.Positional
			if p.Flag != nil {
				value = p.Flag.Value
			}
			if value.Target.Kind() == reflect.Pointer {
				value.Target.Set(reflect.New(value.Target.Type().Elem()))
			}
			if kind := reflect.Indirect(value.Target).Kind(); kind != reflect.String && kind != reflect.Slice {
				continue
			}
			if refuseEmpty(&kong.Context{Path: []*kong.Path{{Command: command}, p}}) == nil {
				accepted = append(accepted, command.Path()+" "+value.Name)
			}
		}
	}
	visit(documentedGrammar())
	want := []string{
		"group update oidc", "group update role", "import exclude", "portal create clients",
		"portal update clients", "portal update prefetch", "portal update snapshot", "portal update umask",
		"user update gids", "user update group", "user update home", "user update oidc", "user update role",
	}
	if slices.Sort(accepted); !slices.Equal(accepted, want) {
		t.Errorf("these may be empty: %q", accepted)
	}
}

func TestAnUnsetVariableNeverMeansAll(t *testing.T) {
	sh := newShellAtHub(t)
	for _, line := range []string{
		"portal create view --path=", "portal update data --protocols=", "key create --buckets=", "key create --buckets=,data",
		"key create --prefix=", "key create --owner=", "user create ann --uid 7 --portals=", "spoke grant west data --uids=",
		"spoke grant west ",
	} {
		sh.fails(line, " is empty")
	}
}

// accessChanges has, for each operation that can give access, commands that use it and the settings that each may change.
// They run in order, on the records of limitedHub. "-" marks a record that is removed, and "+" a new one.
var accessChanges = []struct{ action, line, changes string }{
	{"spoke.grant", "spoke grant west data --bytes 9GiB", "grant/west/data/Bytes"},
	{"spoke.grant", "spoke grant west data", ""},
	{"spoke.grant", "spoke grant west data --uids all", "grant/west/data/UIDs"},
	{"spoke.token", "spoke token west --namespace data", ""},
	{"spoke.token", "spoke token west --namespace other,ro:other", "+grant/west/other"},
	{"spoke.label", "spoke label west region=north", "spoke/west/Labels"},
	{"spoke.revoke", "spoke revoke west", "spoke/west/Revoked"},
	{"spoke.grant", "spoke grant west data --protocols nfs", "grant/west/data/Protocols"},
	{"spoke.token", "spoke token west --namespace data,other", "spoke/west/Revoked"},
	{"spoke.grant", "spoke grant west other --read-write", "grant/west/other/ReadOnly"},
	{"spoke.grant", "spoke withdraw west other", "-grant/west/other"},
	{"portal.set", "portal create public --clients 127.0.0.2", "portal/public/Clients"},
	{"portal.set", "portal create public --namespace data", ""},
	{"portal.set", "portal update public --protocols all", "portal/public/Protocols"},
	{"namespace.create", "namespace create third", "+portal/third"},
	{"key.set", "key create --buckets public", "+key/"},
	{"user.set", "user update ann --ttl 1h", "user/ann/expires"},
	{"user.set", "user update ann --role operator:data", "user/ann/roles"},
	{"user.smb-password", "user smb-password ann", "user/ann/has_smb_password"},
	{"group.set", "group update team --oidc staff", "group/team/oidc"},
	{"token.create", "token create ci --user ann", ""},
	{"token.remove", "token remove ci --user ann", ""},
	{"tenant.set", "tenant update acme --weight 3", "tenant/acme/weight"},
	{"quota.set", "quota set data:/public --files 99", "quota//public/inodes"},
	{"quota.set", "quota set data:/public/ --bytes 2GiB", "quota//public/bytes"},
	{"quota.remove", "quota remove data:/public", "-quota//public"},
	{"residency.set", "residency set data --deny provider=acme", "rule/data/deny"},
	{"snapshot.create", "snapshot create data v1", ""},
	{"snapshot.remove", "snapshot remove data v1", ""},
	{"group.remove", "group remove team", "-group/team user/ann/groups"},
	{"portal.remove", "portal remove third", "-portal/third"},
	{"namespace.remove", "namespace remove third", ""},
	{"user.remove", "user remove ann", "-user/ann"},
	{"tenant.remove", "tenant remove acme", "-tenant/acme"},
}

// otherChanges are the operations whose arguments replace no limit: they act on files, caches or nodes, or name one credential.
const otherChanges = `user.password ssh-key.add ssh-key.remove session.link key.remove spoke.remove spoke.revoke-node spoke.drain
	spoke.attach spoke.detach mount unmount nfs.end warm.start warm.cancel warm.resume warm.unpin warm.evict export.start export.pause
	export.remove import.start file.remove file.access hub.remove hub.token hub.raise hub.hold hub.confirm backup.create
	encryption.rotate encryption.rewrap fsck gc.collect gc.undelete scrub.heal parked.put-back held.release price.set
	residency.discard residency.write-off schedule.set snapshot.restore file.rename`

func TestEveryChangeIsClassified(t *testing.T) {
	listed := strings.Fields(otherChanges)
	for _, c := range accessChanges {
		listed = append(listed, c.action)
	}
	for _, rule := range ops.Rules() {
		if rule.Audit == audit.Change && !slices.Contains(listed, rule.Action) {
			t.Errorf("add %s to accessChanges or to otherChanges", rule.Action)
		}
	}
}

func TestACommandChangesOnlyWhatItNames(t *testing.T) {
	sh := limitedHub(t)
	before := accessSettings(sh)
	for _, c := range accessChanges {
		sh.run(c.line)
		after := accessSettings(sh)
		got, want := changedSettings(before, after), strings.Fields(c.changes)
		if !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("%s has changed %q, want %q", c.line, got, want)
		}
		before = after
	}
	sh.fails("portal create public --namespace other", "already exports namespace data")
	sh.run("residency set other --hub-only")
	sh.fails("residency set other --allow country=de", "pass --replace")
	sh.run("residency set other --allow country=de --replace")
}

// limitedHub starts a hub whose records have every kind of limit.
func limitedHub(t *testing.T) shell {
	sh := newShellAtHub(t)
	for _, line := range []string{
		"namespace create other", "mkdir data:/public", "quota set data:/public --bytes 1GiB --files 50",
		"portal create public --namespace data --path /public --read-only --protocols nfs,s3 --clients 10.0.0.0/8 --privileged-ports --audit",
		"spoke grant west data --read-only --uids 5-9 --gids 5 --bytes 1GiB --protocols fuse", "spoke label west country=de provider=own",
		"residency set data --allow country=de", "tenant create acme --bytes 1TiB --namespaces 2", "group create team --role viewer:data",
		"user create ann --uid 7 --gids 7 --portals public --read-only --role viewer:data --group team --ttl 9h",
		"key create --buckets public --read-only --prefix results --ttl 9h",
	} {
		sh.run(line)
	}
	return sh
}

// accessSettings returns the fields of each record that limits access, by the record's kind and name.
func accessSettings(sh shell) map[string]map[string]any {
	ctx, hub, all := sh.t.Context(), admin.Dial(sh.dir+"/hub/admin.sock"), map[string]map[string]any{}
	add := func(name string, record any) {
		var fields map[string]any
		text, err := json.Marshal(record)
		must(sh.t, err)
		must(sh.t, json.Unmarshal(text, &fields))
		all[name] = fields
	}
	for _, s := range listOf(sh.t, hub.Spokes) {
		for _, g := range s.Grants {
			add(fmt.Sprint("grant/", s.Name, "/", g.Namespace), g)
		}
		s.Grants = nil
		add("spoke/"+s.Name, s)
	}
	for _, p := range listOf(sh.t, hub.Portals) {
		add("portal/"+p.Name, p)
	}
	for _, k := range listOf(sh.t, hub.Keys) {
		add("key/"+k.Access, k)
	}
	for _, u := range listOf(sh.t, hub.Users) {
		add("user/"+u.Name, u)
	}
	for _, g := range listOf(sh.t, hub.Groups) {
		add("group/"+g.Name, g)
	}
	for _, t := range listOf(sh.t, hub.Tenants) {
		add("tenant/"+t.Name, t)
	}
	quotas, err := hub.Quotas(ctx, "data")
	must(sh.t, err)
	for _, q := range quotas {
		add("quota/"+q.Path, admin.Quota{Bytes: q.Bytes, Inodes: q.Inodes})
	}
	residency, err := hub.Residency(ctx, "data")
	must(sh.t, err)
	add("rule/data", residency.Rule)
	return all
}

func listOf[T any](t *testing.T, list func(context.Context) ([]T, error)) []T {
	all, err := list(t.Context())
	must(t, err)
	return all
}

// changedSettings returns the records and fields that differ, sorted, in the form of accessChanges.
func changedSettings(before, after map[string]map[string]any) (changed []string) {
	for name, now := range after {
		old, existed := before[name]
		if !existed {
			changed = append(changed, "+"+name)
			continue
		}
		fields := maps.Clone(old)
		maps.Copy(fields, now)
		for field := range fields {
			if !reflect.DeepEqual(old[field], now[field]) {
				changed = append(changed, name+"/"+field)
			}
		}
	}
	for name := range before {
		if _, exists := after[name]; !exists {
			changed = append(changed, "-"+name)
		}
	}
	slices.Sort(changed)
	return changed
}
