package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

// maxColumns is the width of a line outside tests, with tabs of four columns.
const maxColumns = 140

var (
	generated = regexp.MustCompile(`(?m)^// Code generated .* DO NOT EDIT\.$`)
	structTag = regexp.MustCompile("`[a-z]+:\"") // Go has no way to continue one on the next line
)

func TestLinesFit(t *testing.T) {
	for _, p := range packages(t) {
		for _, name := range p.GoFiles {
			file := filepath.Join(p.Dir, name)
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if generated.Match(text) {
				continue
			}
			for i, line := range strings.Split(string(text), "\n") {
				columns := utf8.RuneCountInString(strings.ReplaceAll(line, "\t", "    "))
				if columns > maxColumns && !structTag.MatchString(line) {
					t.Errorf("%s:%d has %d columns, and the limit is %d", file, i+1, columns, maxColumns)
				}
			}
		}
	}
}
