package main

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

// TestEveryViewOfAPortalHasEveryOption keeps the types that repeat a portal's options in step.
func TestEveryViewOfAPortalHasEveryOption(t *testing.T) {
	fields := func(v any, more ...string) []string {
		for f := range reflect.TypeOf(v).Fields() {
			more = append(more, strings.TrimSuffix(f.Name, "AtSpoke"))
		}
		return slices.Sorted(slices.Values(more))
	}
	want, policy := fields(system.Portal{}), fields(fabric.Policy{}, "Name", "Path", "Snapshot")
	for view, got := range map[string][]string{
		"the flags":  fields(portalOptions{}, "Name", "Namespace", "SnapshotRoot", "SnapshotTaken"), // the hub sets the last two
		"REST":       fields(api.Portal{}, "SnapshotRoot", "SnapshotTaken"),
		"the policy": slices.DeleteFunc(policy, func(f string) bool { return f == "Tenant" }),
	} {
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", view, got, want)
		}
	}
	printed := portalJSON(system.Portal{})
	for f := range reflect.TypeFor[api.Portal]().Fields() {
		if key, _, _ := strings.Cut(f.Tag.Get("json"), ","); printed[key] == nil {
			t.Errorf("portal list --json lacks %s: it has %v", key, slices.Sorted(maps.Keys(printed)))
		}
	}
}

func TestPortalUpdateChangesOnlyWhatItIsGiven(t *testing.T) {
	before := system.Portal{
		Name: "data", Namespace: "main", Path: "/set", ReadOnly: true, Protocols: []string{"s3"}, SquashUID: 7, DurableAtSpoke: true, Audit: true,
	}
	for flags, change := range map[string]func(*system.Portal){
		"":                    func(*system.Portal) {},
		"--read-only=false":   func(p *system.Portal) { p.ReadOnly = false },
		"--durable hub":       func(p *system.Portal) { p.DurableAtSpoke = false },
		"--path other":        func(p *system.Portal) { p.Path = "/other" },
		"--protocols=":        func(p *system.Portal) { p.Protocols = nil },
		"--squash-gid 8":      func(p *system.Portal) { p.SquashGID = 8 },
		"--prefetch EAGER":    func(p *system.Portal) { p.Prefetch = "eager" },
		"--protocols nfs,ftp": func(p *system.Portal) { p.Protocols = []string{"nfs", "ftp"} },
	} {
		var options portalOptions
		line, err := kong.Must(&options).Parse(strings.Fields(flags))
		must(t, err)
		got, want := before, before
		must(t, options.apply(&got, line))
		change(&want)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v", flags, got)
		}
	}
}
