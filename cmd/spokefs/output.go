package main

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/progress"
	"github.com/spokefs/spokefs/fabric"
)

// File names and object keys are chosen by users, and reach the operator's terminal in listings and errors. Commands
// print through this file, which keeps them from acting on the terminal or posing as other lines.

// printable writes control characters, bidirectional overrides and invalid UTF-8 as Go escapes.
func printable(s string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && n == 1 || unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			b.WriteString(strings.Trim(strconv.Quote(s[:n]), `"`))
		} else {
			b.WriteString(s[:n])
		}
		s = s[n:]
	}
	return b.String()
}

func printableArgs(args []any) []any {
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			args[i] = printable(arg)
		case error:
			args[i] = printable(arg.Error())
		}
	}
	return args
}

// printf and printLine are fmt.Printf and fmt.Println with printable arguments.
func printf(format string, args ...any) { fmt.Printf(format, printableArgs(args)...) }

func printLine(args ...any) { fmt.Println(printableArgs(args)...) }

// notef prints a remark for the user on standard error.
func notef(format string, args ...any) { noteTo(os.Stderr, format, args...) }

func noteTo(w io.Writer, format string, args ...any) {
	fmt.Fprintf(w, "spokefs: "+format+"\n", printableArgs(args)...)
}

// startBar starts a progress bar on standard error. It must be stopped before the result is printed.
func startBar(label string) *progress.Bar { return progress.Start(os.Stderr, label) }

// withBar runs a call that reports no progress of its own, and shows how long it has taken.
func withBar(label string, call func() error) error {
	defer startBar(label).Stop()
	return call()
}

// setBytes shows a number of bytes on a bar. A total of 0 means that it is unknown.
func setBytes(bar *progress.Bar, done, total int64) {
	if total == 0 {
		bar.Set(0, 0, size(done))
		return
	}
	bar.Set(done, total, size(done)+" of "+size(total))
}

// listedBy has the command that lists each thing that an error can name.
var listedBy = map[string]string{
	"namespace": "namespace list", "portal": "portal list", "snapshot": "snapshot list", "quota": "quota list", "spoke": "spoke list",
	"grant": "spoke list", "user": "user list", "SSH": "user ssh-key list", "group": "group list", "token": "token list",
	"tenant": "tenant list", "import": "imports", "export": "exports",
}

// withRemedy says where to look if an error of a command ends with a bare code. The code says what went wrong. The text
// only chooses the list to suggest, because an error from a node, which may be of another release, has no other parts.
func withRemedy(err error, command string) error {
	text, code := err.Error(), fabric.CodeOf(err)
	if !strings.HasSuffix(text, code.String()) || strings.Contains(text, "'spokefs ") {
		return err
	}
	for word := range strings.FieldsSeq(text) {
		if list, ok := listedBy[word]; ok && (code == fabric.NotExist || code == fabric.Exist) {
			return fmt.Errorf("%w; see 'spokefs %s'", err, list)
		}
	}
	if code == fabric.Invalid || text == code.String() {
		return fmt.Errorf("%w; check the arguments against 'spokefs %s --help'", err, command)
	}
	return err
}

// printError indents the further lines of an error, so that none can pass for a message of its own.
func printError(err error) {
	prefix := "spokefs: "
	for line := range strings.SplitSeq(err.Error(), "\n") {
		fmt.Fprintln(os.Stderr, prefix+printable(line))
		prefix = "  "
	}
}

// table prints rows in columns.
func table(rows [][]string) {
	w := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
	for _, row := range rows {
		for i := range row {
			row[i] = printable(row[i])
		}
		fmt.Fprintln(w, strings.Join(row, "\t"))
	}
	w.Flush()
}

// size formats a number of bytes.
func size(n int64) string {
	const units = "KMGTP"
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	f, i := float64(n)/1024, 0
	for f >= 1024 && i < len(units)-1 {
		f /= 1024
		i++
	}
	return fmt.Sprintf("%.1f %ciB", f, units[i])
}
