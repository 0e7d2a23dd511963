package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/internal/testenv"
)

// event is one line from "go test -json".
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// report prints the results of several "go test" commands as they arrive, and counts them.
type report struct {
	mu  sync.Mutex // guards all fields
	out io.Writer
	// output has the lines of unfinished tests by package and test. A package's own lines are under the test "".
	output           map[string]map[string][]string
	packages, passed int
	skipped, failed  []string
}

func newReport(out io.Writer) *report {
	return &report{out: out, output: map[string]map[string][]string{}}
}

func (r *report) read(events io.Reader) {
	for lines := bufio.NewReader(events); ; {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Action: "build-output", Output: string(line)}
		}
		r.add(e)
		if err != nil {
			return
		}
	}
}

func (r *report) add(e event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e.Package = strings.TrimPrefix(e.Package, "github.com/spokefs/spokefs/")
	switch e.Action {
	case "build-output":
		fmt.Fprint(r.out, e.Output)
	case "output":
		if r.output[e.Package] == nil {
			r.output[e.Package] = map[string][]string{}
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			r.output[e.Package][e.Test] = append(r.output[e.Package][e.Test], e.Output)
		}
	case "pass", "fail", "skip":
		if e.Test == "" {
			r.endPackage(e)
		} else {
			r.endTest(e)
		}
	}
}

func (r *report) endTest(e event) {
	output := strings.Join(r.output[e.Package][e.Test], "")
	delete(r.output[e.Package], e.Test)
	switch {
	case e.Action == "fail":
		fmt.Fprint(r.out, output)
		r.failed = append(r.failed, e.Package+" "+e.Test)
	case e.Action == "skip" && !strings.Contains(output, testenv.SkippedAsLong):
		reason, _, _ := strings.Cut(output, "--- SKIP")
		r.skipped = append(r.skipped, e.Package+" "+e.Test+": "+strings.TrimSpace(reason))
	case e.Action == "pass" && !strings.Contains(e.Test, "/"):
		r.passed++
	}
}

func (r *report) endPackage(e event) {
	r.packages++
	unfinished := r.output[e.Package]
	delete(r.output, e.Package)
	if e.Action != "fail" {
		fmt.Fprintf(r.out, "ok  \t%s\t%.0fs\n", e.Package, e.Elapsed)
		return
	}
	for _, test := range slices.Sorted(maps.Keys(unfinished)) { // a panic or a timeout ends no test
		fmt.Fprint(r.out, strings.Join(unfinished[test], ""))
	}
	r.failed = append(r.failed, e.Package)
}

func (r *report) summarize(took time.Duration) {
	fmt.Fprintln(r.out)
	for _, test := range r.skipped {
		fmt.Fprintln(r.out, "skipped:", test)
	}
	verdict := "PASS"
	for _, test := range r.failed {
		verdict = "FAIL"
		fmt.Fprintln(r.out, "failed:", test)
	}
	fmt.Fprintf(r.out, "%s: %d tests passed and %d skipped in %d packages, in %v\n",
		verdict, r.passed, len(r.skipped), r.packages, took.Round(time.Second))
}
