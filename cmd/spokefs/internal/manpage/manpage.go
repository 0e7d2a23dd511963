// Package manpage renders the help of a command line as manual pages.
package manpage

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

// Pages returns a page for the program, and one for each command and group of commands, by file name. version goes into
// the footers.
func Pages(root *kong.Node, version string) map[string]string {
	pages := map[string]string{}
	var visit func(n *kong.Node)
	visit = func(n *kong.Node) {
		pages[pageName(n)+".1"] = render(n, version)
		for _, child := range n.Children {
			if !child.Hidden {
				visit(child)
			}
		}
	}
	visit(root)
	return pages
}

func commandName(n *kong.Node) string {
	if n.Parent == nil {
		return n.Name
	}
	return commandName(n.Parent) + " " + n.Name
}

func pageName(n *kong.Node) string { return strings.ReplaceAll(commandName(n), " ", "-") }

var roff = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "~", `\(ti`, "^", `\(ha`, "`", `\(ga`)

// escape makes one line of text safe for roff, and keeps its ASCII punctuation fit for copying.
func escape(text string) string {
	if text = roff.Replace(text); strings.HasPrefix(text, ".") {
		return `\&` + text
	}
	return text
}

type page struct{ strings.Builder }

func (p *page) line(format string, args ...any) { fmt.Fprintf(p, format+"\n", args...) }

func (p *page) item(tag, text string) { p.line(".TP\n\\fB%s\\fR\n%s", escape(tag), escape(text)) }

func render(n *kong.Node, version string) string {
	var p page
	summary, rest, _ := strings.Cut(n.Help, "\n")
	p.line(`.TH %s 1 "" "%s" "spokefs manual"`, escape(strings.ToUpper(pageName(n))), escape(version))
	p.line(".nh\n.ad l\n.SH NAME\n%s \\- %s", escape(pageName(n)), escape(summary))
	usage := ""
	for _, arg := range n.Positional {
		usage += " " + arg.Summary()
	}
	if len(n.Children) > 0 {
		usage += " <command>"
	}
	for _, f := range n.Flags {
		if f.Required {
			usage += " " + flagSummary(f)
		}
	}
	p.line(".SH SYNOPSIS\n\\fB%s\\fR%s [flags]", escape(commandName(n)), escape(usage))
	if detail := strings.Trim(rest+n.Detail, "\n"); detail != "" {
		p.line(".SH DESCRIPTION")
		p.prose(detail)
	}
	if len(n.Children) > 0 {
		p.line(".SH COMMANDS")
		for _, child := range n.Children {
			if !child.Hidden {
				p.item(pageName(child)+"(1)", child.Help)
			}
		}
	}
	if len(n.Positional) > 0 {
		p.line(".SH ARGUMENTS")
		for _, arg := range n.Positional {
			p.item(arg.Summary(), describe(arg))
		}
	}
	if len(n.Flags) > 0 {
		p.line(".SH OPTIONS")
		for _, f := range n.Flags {
			if !f.Hidden {
				p.item(flagSummary(f), describe(f.Value))
			}
		}
	}
	if n.Parent != nil {
		p.line(".SH SEE ALSO\n\\fB%s\\fR(1)", escape(pageName(n.Parent)))
	} else {
		p.line(".SH EXIT STATUS\n0 on success, 80 for an invalid command line, and 1 for any other error.")
	}
	return p.String()
}

// prose renders paragraphs. An indented one is an example, and keeps its lines.
func (p *page) prose(text string) {
	for i, paragraph := range strings.Split(text, "\n\n") {
		if i > 0 {
			p.line(".PP")
		}
		example := strings.HasPrefix(paragraph, "  ")
		if example {
			p.line(".EX")
		}
		for line := range strings.SplitSeq(paragraph, "\n") {
			p.line("%s", escape(line))
		}
		if example {
			p.line(".EE")
		}
	}
}

func flagSummary(f *kong.Flag) string {
	summary := "--" + f.Name
	if f.Short != 0 {
		summary = fmt.Sprintf("-%c, %s", f.Short, summary)
	}
	if !f.IsBool() {
		summary += " " + cmp.Or(f.PlaceHolder, "VALUE")
	}
	return summary
}

func describe(v *kong.Value) string {
	text := v.Help
	if v.HasDefault && v.Default != "" {
		text += " Default: " + v.Default + "."
	}
	if len(v.Tag.Envs) > 0 {
		text += " Environment: " + strings.Join(v.Tag.Envs, ", ") + "."
	}
	return text
}
