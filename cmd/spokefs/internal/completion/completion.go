// Package completion completes command lines for bash, zsh and fish. The shells' scripts are thin: they ask the
// program, so that they never go out of date.
package completion

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Verb is the first argument with which the scripts run the program. The others are the words of the command line, up to
// and including the one to complete. The program answers with the lines of Result.String.
const Verb = "__complete"

var (
	//go:embed spokefs.bash
	bash string
	//go:embed spokefs.zsh
	zsh string
	//go:embed spokefs.fish
	fish string
)

// Scripts has the script of each shell.
var Scripts = map[string]string{"bash": bash, "zsh": zsh, "fish": fish}

// Candidate is a word and its description.
type Candidate struct{ Word, Help string }

// Result is what can stand at a place of the command line.
type Result struct {
	Candidates []Candidate
	Files      bool // also the names of files
}

// String returns "files" or "words", and then a line for each candidate with a tab before the description.
func (r Result) String() string {
	lines := []string{"words"}
	if r.Files {
		lines[0] = "files"
	}
	for _, c := range r.Candidates {
		summary, _, _ := strings.Cut(c.Help, ". ")
		lines = append(lines, c.Word+"\t"+strings.TrimSuffix(summary, "."))
	}
	return strings.Join(lines, "\n")
}

// Complete completes the last of the words that follow the program's name. If that has the form --flag=value, the
// candidates are values.
func Complete(root *kong.Node, words []string) Result {
	if len(words) == 0 {
		words = []string{""}
	}
	node, position, current := root, 0, words[len(words)-1]
	var pending *kong.Flag // its value comes next
	for _, word := range words[:len(words)-1] {
		switch child := childNamed(node, word); {
		case pending != nil:
			pending = nil
		case strings.HasPrefix(word, "-"):
			if f := flagNamed(node, word); f != nil && !f.IsBool() && !f.IsCounter() {
				pending = f
			}
		case child != nil:
			node = child
		default:
			if position++; node.DefaultCmd != nil {
				node = node.DefaultCmd
			}
		}
	}
	if name, value, ok := strings.Cut(current, "="); ok && pending == nil && strings.HasPrefix(name, "--") {
		if pending, current = flagNamed(node, name), value; pending == nil {
			return Result{}
		}
	}
	var r Result
	switch {
	case pending != nil:
		r = valuesOf(pending.Value, pending.PlaceHolder)
	case strings.HasPrefix(current, "-"):
		for _, f := range flagsOf(node) {
			r.Candidates = append(r.Candidates, Candidate{"--" + f.Name, f.Help})
		}
	default:
		r = argumentsOf(node, position)
	}
	r.Candidates = slices.DeleteFunc(r.Candidates, func(c Candidate) bool { return !strings.HasPrefix(c.Word, current) })
	return r
}

func childNamed(node *kong.Node, name string) *kong.Node {
	for _, child := range node.Children {
		if child.Name == name || slices.Contains(child.Aliases, name) {
			return child
		}
	}
	return nil
}

func flagsOf(node *kong.Node) []*kong.Flag {
	if node.DefaultCmd != nil {
		node = node.DefaultCmd
	}
	return slices.Concat(node.AllFlags(true)...)
}

func flagNamed(node *kong.Node, word string) *kong.Flag {
	for _, f := range flagsOf(node) {
		if word == "--"+f.Name || f.Short != 0 && word == "-"+string(f.Short) {
			return f
		}
	}
	return nil
}

// argumentsOf returns the subcommands of a node, or the values of its argument at a position.
func argumentsOf(node *kong.Node, position int) (r Result) {
	if node.DefaultCmd != nil {
		r = argumentsOf(node.DefaultCmd, position)
	}
	if n := len(node.Positional); position < n || n > 0 && node.Positional[n-1].IsSlice() {
		arg := node.Positional[min(position, n-1)]
		r = valuesOf(arg, strings.ToUpper(arg.Name))
	}
	for _, child := range node.Children {
		if !child.Hidden {
			r.Candidates = append(r.Candidates, Candidate{child.Name, child.Help})
		}
	}
	return r
}

// valuesOf goes by a value's type, or else by its placeholder, to decide whether it is a file.
func valuesOf(v *kong.Value, placeholder string) (r Result) {
	for _, word := range v.EnumSlice() {
		if word != "" {
			r.Candidates = append(r.Candidates, Candidate{Word: word})
		}
	}
	r.Files = slices.Contains([]string{"path", "existingfile", "existingdir"}, v.Tag.Type) ||
		slices.Contains([]string{"FILE", "PATH", "CONFIG", "FROM", "TO"}, placeholder) || strings.HasSuffix(placeholder, "DIR")
	return r
}
