package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"
	"unicode/utf8"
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
func notef(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "spokefs: "+format+"\n", printableArgs(args)...)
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
