package portalopts

import (
	"cmp"
	"fmt"
	"strings"
)

// Sources returns the declarations of each generated file, by its path. comment wraps a text into a Go comment.
func Sources(comment func(string) string) map[string]string {
	return renderer{table, comment}.sources()
}

// renderer writes Go code. In that code, p is always the portal.
type renderer struct {
	options []option
	comment func(string) string
}

func (r renderer) sources() map[string]string {
	return map[string]string{
		"fabric/policy_gen.go":                   fmt.Sprintf(policyFile, r.each(inPolicy, r.policyField)),
		"fabric/system/portal_gen.go":            fmt.Sprintf(recordFile, r.each(inRecord, r.recordField), r.each(inPolicy, toPolicy)),
		"fabric/api/portal_gen.go":               fmt.Sprintf(apiFile, r.each(inAPI, r.apiField)),
		"cmd/spokefs/control/ops/portals_gen.go": fmt.Sprintf(opsFile, r.each(inAPI, toAPI), r.each(inAPI, fromAPI)),
		"cmd/spokefs/portal_gen.go": fmt.Sprintf(commandFile,
			r.each(inFlags, flagField), r.each(inAPI, toJSON), r.each(inList, toMode)),
	}
}

// each returns the lines that render makes of a form's options.
func (r renderer) each(f form, render func(option) string) string {
	var lines []string
	for _, o := range optionsIn(f, r.options) {
		if line := render(o); line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

func (r renderer) field(name, goType, doc string) string {
	return r.comment(name+" "+doc) + name + " " + goType
}

// isSet returns the condition that an option is not zero.
func isSet(o option) string {
	switch {
	case o.goType == "bool":
		return "p." + o.name
	case o.goType == "string":
		return "p." + o.name + ` != ""`
	case o.isList():
		return "len(p." + o.name + ") > 0"
	}
	return "p." + o.name + " != 0"
}

// publicValue returns the expression for an option as users see it.
func publicValue(o option) string {
	if c := o.choice; c != nil {
		return fmt.Sprintf("map[bool]string{false: %q, true: %q}[p.%s]", c.off, c.on, o.name)
	}
	return "p." + o.name
}

const policyFile = `
// Policy is what a portal allows its clients. Front ends enforce Clients and squashing, and the FS enforces ReadOnly.
type Policy struct {
%s
}`

func (r renderer) policyField(o option) string {
	return r.field(o.name, strings.TrimPrefix(cmp.Or(o.policyType, o.goType), "fabric."), o.doc)
}

const recordFile = `
// Portal is a subtree that spokes serve under one policy.
type Portal struct {
%s
}

// Policy returns the portal's policy in the form that front ends use.
func (p *Portal) Policy() fabric.Policy {
	return fabric.Policy{
%s
	}
}`

func (r renderer) recordField(o option) string {
	if o.alwaysIn&inRecord != 0 {
		return r.field(o.name, o.goType, o.doc)
	}
	return r.field(o.name, o.goType, o.doc) + " `json:\",omitempty\"`"
}

func toPolicy(o option) string {
	switch {
	case !o.in(inRecord):
		return ""
	case o.policyType != "":
		return fmt.Sprintf("%s: p.%s(),", o.name, strings.ToLower(o.name))
	}
	return fmt.Sprintf("%s: p.%[1]s,", o.name)
}

const apiFile = `
// Portal is a subtree of a namespace that spokes export.
type Portal struct {
%s
}`

func (r renderer) apiField(o option) string {
	field := r.field(o.name, o.goType, o.doc)
	if c := o.choice; c != nil {
		field = r.field(c.name, "string", fmt.Sprintf("is %q, the default, or %q, which %s", c.off, c.on, o.doc))
	}
	key := o.jsonKey()
	if o.alwaysIn&inAPI == 0 {
		key += ",omitempty"
	}
	return fmt.Sprintf("%s `json:%q`", field, key)
}

const opsFile = `
func portalToAPI(p system.Portal) api.Portal {
	return api.Portal{
%s
	}
}

func portalFromAPI(p api.Portal) system.Portal {
	return system.Portal{
%s
	}
}`

func toAPI(o option) string { return fmt.Sprintf("%s: %s,", o.publicName(), publicValue(o)) }

func fromAPI(o option) string {
	if c := o.choice; c != nil {
		return fmt.Sprintf("%s: p.%s == %q,", o.name, c.name, c.on)
	}
	return toAPI(o)
}

const commandFile = `
// portalOptions are the flags of a portal. Each has the name of its field in the REST type.
type portalOptions struct {
%s
}

func portalJSON(p system.Portal) object {
	return object{
%s
	}
}

// portalModes returns the options that 'portal list' shows after "rw" or "ro".
func portalModes(p system.Portal) (modes []string) {
%s
	return modes
}`

func flagField(o option) string {
	goType := cmp.Or(o.flagType, o.goType)
	tags := strings.TrimSpace(fmt.Sprintf("name:%q help:%q %s", o.flagName(), o.help, o.flagTags))
	if c := o.choice; c != nil {
		goType = "keyword"
		tags += fmt.Sprintf(" enum:%q default:%q", c.off+","+c.on, c.off)
	}
	return fmt.Sprintf("%s %s `%s`", o.publicName(), goType, tags)
}

func toJSON(o option) string {
	if o.isList() {
		return fmt.Sprintf("%q: orEmpty(p.%s),", o.jsonKey(), o.name)
	}
	return fmt.Sprintf("%q: %s,", o.jsonKey(), publicValue(o))
}

func toMode(o option) string {
	mode := fmt.Sprintf("fmt.Sprint(%q, p.%s)", o.flagName()+"=", o.name)
	if o.choice != nil {
		mode = fmt.Sprintf("%q", o.flagName()+"="+o.choice.on)
	} else if o.goType == "bool" {
		mode = fmt.Sprintf("%q", o.flagName())
	}
	return fmt.Sprintf("if %s {\nmodes = append(modes, %s)\n}", isSet(o), mode)
}
