package feature

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/internal/base/golden"
)

func TestTableIsInOrderAndSkipsNoVersion(t *testing.T) {
	last := uint32(Oldest)
	for i, f := range table {
		if f.version != last && f.version != last+1 {
			t.Errorf("row %d has version %d, after version %d", i, f.version, last)
		}
		last = f.version
	}
	if Newest() != last {
		t.Errorf("the newest version is %d, and the last row has %d", Newest(), last)
	}
}

func TestAFeatureBeginsAtItsVersion(t *testing.T) {
	if Has(0, Limits) || Has(9, Exports) || !Has(10, Exports) || !Has(11, Exports) {
		t.Error("Has is wrong around a feature's version")
	}
	var asked uint32
	raise := func(_ context.Context, to uint32) error {
		asked = to
		return os.ErrPermission
	}
	err := Require(t.Context(), raise, Exports)
	if asked != 10 || err != os.ErrPermission {
		t.Errorf("Require asked for version %d, and returned %v", asked, err)
	}
	if got := Gains(8, 11); !slices.Equal(got, Homes.gains) {
		t.Errorf("the gains from version 8 to 11 are %q", got)
	}
}

// TestManual checks the manual's table of versions, and its mentions of the newest one.
func TestManual(t *testing.T) {
	const path = "../../docs/operate/upgrades.md"
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	page := string(text)
	for pattern, want := range map[string]string{
		`(?m)^\| Version \| Adds \|\n(\|.*\n)+`:                     manualTable(),
		`cluster version \d+; this node supports versions 2 to \d+`: fmt.Sprintf("cluster version %d; this node supports versions 2 to %[1]d", Newest()),
		`this release up to \d+`:                                    fmt.Sprint("this release up to ", Newest()),
	} {
		found := regexp.MustCompile(pattern)
		if !found.MatchString(page) {
			t.Errorf("%s has nothing that matches %s", path, pattern)
		}
		page = found.ReplaceAllLiteralString(page, want)
	}
	golden.Generated(t, path, page)
}

func manualTable() string {
	text := fmt.Sprintf("| Version | Adds |\n|---|---|\n| %d | The oldest version |\n", Oldest)
	for version := uint32(Oldest + 1); version <= Newest(); version++ {
		var adds []string
		for _, f := range table {
			if f.version == version && f.manual != "" {
				adds = append(adds, f.manual)
			}
		}
		text += fmt.Sprintf("| %d | %s |\n", version, strings.Join(adds, "; "))
	}
	return text
}
