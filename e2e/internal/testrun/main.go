// Command testrun runs the quick or the long tests of some packages, shows what failed or skipped, and ends with a summary.
// The two runs together run each test once. Package testenv says which tests are long.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

func main() {
	long := flag.Bool("long", false, "run the long tests instead of the quick ones")
	atOnce := flag.Int("at-once", 4, "how many packages run at once, and how many tests in each")
	flag.Parse()
	log.SetFlags(0)
	began := time.Now()
	packages, err := listPackages(flag.Args())
	if err != nil {
		log.Fatal(err)
	}
	results := newReport(os.Stdout)
	var running errgroup.Group
	running.SetLimit(*atOnce)
	for _, selection := range selections(packages, *long) {
		running.Go(func() error { return goTest(results, *atOnce, selection) })
	}
	err = running.Wait()
	results.summarize(time.Since(began))
	if err != nil {
		log.Fatal("go test: ", err)
	}
	if !*long {
		fmt.Println("'make test-all' adds the long tests, with real mounts, clients and faults.")
	}
}

// selections returns the last arguments of each "go test". A pattern applies to all packages of a command, so the long
// tests need a command for each package.
func selections(packages []testPackage, long bool) [][]string {
	var quick []string
	var each [][]string
	for _, p := range packages {
		if len(p.quick) > 0 {
			quick = append(quick, p.ImportPath)
		}
		if len(p.long) > 0 {
			each = append(each, []string{"-run", "^(" + strings.Join(p.long, "|") + ")$", p.ImportPath})
		}
	}
	if long {
		return each
	}
	return [][]string{quick}
}

func goTest(results *report, atOnce int, selection []string) error {
	n := strconv.Itoa(atOnce)
	// -vet=off: 'make lint' does that. -count=1: the cache of go test does not see the programs that tests start.
	// The timeout is for each package, which may have only a fifth of two cores.
	cmd := exec.Command("go", "test", "-json", "-vet=off", "-count=1", "-timeout=1h", "-p", n, "-parallel", n)
	cmd.Args = append(cmd.Args, selection...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	results.read(events)
	return cmd.Wait()
}
