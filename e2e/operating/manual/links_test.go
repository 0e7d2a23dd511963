package manual

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../../.."

var (
	fenced      = regexp.MustCompile("(?ms)^```.*?^```")
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN_\- ]`)
)

// prose returns a page without its blocks of code.
func prose(t *testing.T, page string) string {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return fenced.ReplaceAllString(string(text), "")
}

// anchors returns the anchors that GitHub gives to a page's headings.
func anchors(text string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")
		anchor := base
		for n := 1; all[anchor]; n++ {
			anchor = fmt.Sprint(base, "-", n)
		}
		all[anchor] = true
	}
	return all
}

func TestLinksLeadSomewhere(t *testing.T) {
	pages, err := exec.Command("git", "-C", root, "ls-files", "*.md").Output()
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.FieldsSeq(string(pages)) {
		page := filepath.Join(root, name)
		for _, m := range link.FindAllStringSubmatch(prose(t, page), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			target := page
			path, anchor, _ := strings.Cut(m[1], "#")
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(target); err != nil || anchor != "" && !anchors(prose(t, target))[anchor] {
				t.Errorf("%s: the link %s leads nowhere", name, m[1])
			}
		}
	}
}

func TestTheIndexHasEveryPage(t *testing.T) {
	for top, dirs := range map[string][]string{
		"docs":           {"", "benchmarks", "clients", "operate", "recipes", "reference"},
		"docs/internals": {"", "formats", "protocols"},
	} {
		index := prose(t, filepath.Join(root, top, "README.md"))
		for _, dir := range dirs {
			pages, _ := filepath.Glob(filepath.Join(root, top, dir, "*.md"))
			for _, page := range pages {
				if name := filepath.Join(dir, filepath.Base(page)); name != "README.md" && !strings.Contains(index, "("+name+")") {
					t.Errorf("%s/README.md lacks %s", top, name)
				}
			}
		}
	}
}

func TestTheIndexOfTestsHasEveryDirectory(t *testing.T) {
	index, err := os.ReadFile(root + "/e2e/README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range []string{"", "deploy", "operating", "protocols", "training"} {
		entries, err := os.ReadDir(filepath.Join(root, "e2e", group))
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range entries {
			if entry.IsDir() && !strings.Contains(string(index), "`"+entry.Name()+"`") {
				t.Errorf("e2e/README.md lacks %s", filepath.Join(group, entry.Name()))
			}
		}
	}
}
