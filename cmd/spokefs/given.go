package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// isGiven reports whether the command line has the flag that is stored at an address.
func isGiven(line *kong.Context, field any) bool {
	return slices.ContainsFunc(line.Path, func(p *kong.Path) bool {
		return p.Flag != nil && p.Flag.Target.Addr().Interface() == field
	})
}

// clearsWith is the tag of a flag that an empty value resets. It lists the last words of the commands that allow that.
const clearsWith = "clears"

// refuseEmpty returns an error if an admin command is given an empty value. That usually comes from an unset variable, and
// would stand for the default, which is often "all".
func refuseEmpty(line *kong.Context) error {
	command := line.Selected()
	if _, isAdmin := command.Target.Interface().(interface{ talksToNode() }); !isAdmin {
		return nil
	}
	for _, p := range line.Path {
		switch {
		case p.Positional != nil && isEmpty(p.Positional.Target):
			return fmt.Errorf("the argument <%s> is empty", p.Positional.Name)
		case p.Flag != nil && isEmpty(p.Flag.Target) && !slices.Contains(strings.Fields(p.Flag.Tag.Get(clearsWith)), command.Name):
			return fmt.Errorf("--%s is empty; give it a value, or leave it out", p.Flag.Name)
		}
	}
	return nil
}

// isEmpty reports whether a value is empty text, a list without items, or a list with an empty item.
func isEmpty(v reflect.Value) bool {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.String:
		return v.Len() == 0
	case reflect.Slice:
		for _, item := range v.Seq2() {
			if isEmpty(item) {
				return true
			}
		}
		return v.Len() == 0
	}
	return false
}
