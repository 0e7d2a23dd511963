package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/internal/plural"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

type jobsCmd struct {
	target
	output
}

// Run implements the command.
func (c *jobsCmd) Run(ctx context.Context) error {
	reports, err := c.cacheNode(ctx).Jobs(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(reports)
	}
	for _, r := range reports {
		printf("namespace %s", r.Namespace)
		if r.RTT > 0 {
			printf(": round trip %v, prefetch has reached %.0f Mbit/s", r.RTT.Round(100*time.Microsecond), float64(r.Bandwidth)*8/1e6)
		}
		fmt.Println()
		if len(r.Jobs) == 0 {
			printLine("  nothing has been read")
		}
		if r.Limit != "" && len(r.Jobs) > 0 {
			printf("  slowest part: %s\n", bottleneck.TimesOf(r.SpentLately).String())
		}
		for _, j := range r.Jobs {
			printJob(&j)
		}
		if r.Lost > 0 {
			printf("  the models fell behind and missed %d accesses\n", r.Lost)
		}
	}
	return nil
}

func printJob(j *prefetch.Job) {
	if j.ID == 0 {
		printf("\noutside data sets\n")
	} else {
		printf("\njob %d: %q, %s, %s\n  %s", j.ID, j.Path, plural.Count(j.Files, "file"), size(j.Bytes), j.Pattern)
		if j.Epoch > 0 {
			printf("; epoch %d", j.Epoch)
		}
		if j.Records > 0 {
			printf("; %d records", j.Records)
		}
		if len(j.Plans) > 0 {
			printf("; plans of %s", strings.Trim(fmt.Sprintf("%q", j.Plans), "[]"))
		}
		if len(j.Clients) > 0 {
			printf("; clients: %s", strings.Join(j.Clients, ", "))
		}
		fmt.Println()
	}
	printf("  read %s in %d opens, hit ratio %.2f, waited %v in all; last read %v ago\n", size(j.Read), j.Opens,
		float64(max(0, j.Hits))/float64(max(1, j.Opens)), j.Waited.Round(time.Millisecond), j.Idle.Round(time.Second))
	if j.MostlyWaits() {
		printf("  it mostly waits for data: %.0f %% of the last minute\n", 100*j.Waiting)
	}
	if j.Fetched > 0 && j.Read > 0 {
		read := float64(j.Read)
		printf("  fetched %s, %.1f times what was read; %.0f %% of the bytes read needed no wait\n",
			size(j.Fetched), float64(j.Fetched)/read, 100-100*float64(j.WaitedBytes)/read)
	}
	if j.CacheNeeded > 0 {
		printf("  holds %s; at its fastest pace this link needs a cache of %s\n", size(j.Held), size(j.CacheNeeded))
	} else if j.ID != 0 {
		printf("  holds %s; the link alone carries its fastest pace so far\n", size(j.Held))
	}
	for _, line := range j.Advice {
		printf("  advice: %s\n", line)
	}
	if len(j.Models) == 0 {
		return
	}
	rows := [][]string{{"  MODEL", "FETCHED", "USED", "LATE", "WASTED"}}
	for _, m := range j.Models {
		rows = append(rows, []string{"  " + m.Name, size(m.Fetched), size(m.Used), size(m.Late), size(m.Wasted)})
	}
	table(rows)
	if slices.ContainsFunc(j.Models, func(m prefetch.ModelReport) bool { return m.Name == prefetch.StartModel }) {
		printf("  'start' is what jobs have read when they started before, at any site\n")
	}
	if slices.ContainsFunc(j.Models, func(m prefetch.ModelReport) bool { return m.Name == "rest" }) {
		printf("  'rest' is the rest of the files and directories in which reads kept waiting\n")
	}
}

type explainCmd struct {
	subtreeArg
}

// Run implements the command.
func (c *explainCmd) Run(ctx context.Context) error {
	file, err := c.subtree(ctx)
	if err != nil {
		return err
	}
	x, err := c.cacheNode(ctx).Explain(ctx, file.Portal, file.Path)
	if err != nil {
		return err
	}
	if c.JSON {
		return writeJSON(x)
	}
	printf("%s: %s of %s cached", quoteSubtree(file), size(x.Cached), size(x.Size))
	if x.Pinned > 0 {
		printf(", %s pinned", size(x.Pinned))
	}
	fmt.Println()
	for _, reason := range x.Reasons {
		printf("  %s\n", reason)
	}
	return nil
}

type traceCmd struct {
	target
	output
	Portal string        `arg:"" optional:"" default:"/" help:"A portal of the namespace whose reads are recorded, or any path in it."`
	For    time.Duration `help:"Stop after this long. Default: at Ctrl-C."`
	Output string        `short:"o" type:"path" placeholder:"FILE" required:"" help:"Where to write the trace; it must not exist. Use - for standard output."`
}

// Run implements the command.
func (c *traceCmd) Run(ctx context.Context) (err error) {
	if c.For < 0 {
		return fmt.Errorf("--for must not be negative, got %v", c.For)
	}
	if c.JSON && c.Output == "-" {
		return errors.New("--json needs a file for --output, because the trace is CSV")
	}
	at, err := c.resolve(ctx, c.Portal, follow)
	if name := strings.TrimSuffix(c.Portal, "/"); err != nil && name != "" && !strings.Contains(name, "/") {
		at.portal = name
	} else if err != nil {
		return err
	} else if at.path != "/" {
		notef("this is about all of the namespace, not only %s", at.String())
	}
	out := &lineWriter{w: os.Stdout}
	if c.Output != "-" {
		f, err := os.OpenFile(c.Output, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		defer f.Close()
		out.w = f
	}
	err = c.cacheNode(ctx).Trace(ctx, at.portal, c.For, out)
	if !out.wrote && c.Output != "-" {
		os.Remove(c.Output)
	}
	if err != nil && ctx.Err() == nil {
		return err
	}
	return c.show(object{"file": c.Output}, func() {})
}

// lineWriter passes on whole lines only, so that an interrupted trace does not end in half a row.
type lineWriter struct {
	w       io.Writer
	pending string
	wrote   bool
}

func (l *lineWriter) Write(p []byte) (int, error) {
	text := l.pending + string(p)
	end := strings.LastIndexByte(text, '\n') + 1
	l.pending, l.wrote = text[end:], true
	_, err := io.WriteString(l.w, text[:end])
	return len(p), err
}
