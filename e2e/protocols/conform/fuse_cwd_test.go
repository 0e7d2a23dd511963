package conform

import (
	"fmt"
	"testing"
)

// A shell's working directory is removed or renamed: once on a local disk, and once by another site.
func TestFUSEWorkingDirectoryChangedElsewhere(t *testing.T) {
	a, b := twoSites(t, "unused", "")
	for name, script := range map[string]string{
		"removed": `touch file; mkdir gone; cd gone; rmdir $there/gone
			for call in ls 'stat x' 'touch x' 'mkdir x' 'rmdir x' 'unlink x' 'ln -s y x' 'ln ../file x' 'mv ../file x' 'stat -c %h .'; do
				$call 2>&1 || true
			done`,
		"renamed": `mkdir old parent; cd old; mv $there/old $there/parent/new
			touch x; ls; test ! -e $here/old; ls $here/parent/new; env pwd -P | sed 's|.*/parent|parent|'; ls ..`,
	} {
		play := func(here, there string) string {
			return run(t, here, false, fmt.Sprintf("here=%q; there=%q; %s", here, there, script))
		}
		disk := t.TempDir()
		if got, want := play(a, b), play(disk, disk); got != want || want == "" {
			t.Errorf("%s by another site:\n%s\non a local disk:\n%s", name, got, want)
		}
	}
}
