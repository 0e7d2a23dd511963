package portalopts

import (
	"regexp"
	"slices"
	"strings"
)

// form is a set of the places in which an option appears.
type form int

const (
	inRecord form = 1 << iota // system.Portal
	inPolicy                  // fabric.Policy
	inAPI                     // api.Portal, and the command's JSON
	inFlags                   // of 'portal create' and 'portal update'
	inList                    // the column MODE of 'portal list'
)

// option is a row of the table.
type option struct {
	name   string // of the Go fields; the flag and the JSON key follow from it
	goType string
	doc    string // the fields' comment, after the name
	help   string // of the flag

	only       form   // zero means all forms
	alwaysIn   form   // the forms whose JSON has even a zero value
	unlisted   bool   // a flag that the column MODE leaves out
	flagTags   string // further struct tags of the flag
	flagType   string // if it differs; portalOptions.apply must then convert the value
	policyType string // if it differs; system.Portal must then convert the value, in a method of the same name in lower case
	choice     *choice
}

// choice shows a boolean to users as one of two words.
type choice struct{ name, off, on string }

func (o option) in(f form) bool {
	if f == inList {
		return o.in(inFlags) && !o.unlisted
	}
	return o.only == 0 || o.only&f != 0
}

// optionsIn returns the options of one form.
func optionsIn(f form, all []option) []option {
	return slices.DeleteFunc(slices.Clone(all), func(o option) bool { return !o.in(f) })
}

// publicName returns the Go name in the forms that users see.
func (o option) publicName() string {
	if o.choice != nil {
		return o.choice.name
	}
	return o.name
}

var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])`)

func (o option) flagName() string {
	return strings.ToLower(wordBoundary.ReplaceAllString(o.publicName(), "$1-$2"))
}

func (o option) jsonKey() string {
	key := strings.ReplaceAll(o.flagName(), "-", "_")
	if o.goType == "time.Duration" {
		return key + "_ns"
	}
	return key
}

func (o option) isList() bool { return strings.HasPrefix(o.goType, "[]") }
