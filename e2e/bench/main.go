package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Main runs the benchmarks and returns the exit status. A missed target is not a failure.
func Main() int {
	if os.Getenv(routerEnv) != "" {
		if err := router(); err != nil {
			fmt.Fprintln(os.Stderr, "router:", err)
			return 1
		}
		return 0
	}
	cfg := Config{Log: os.Stderr, Spokes: 5}
	flag.StringVar(&cfg.Binary, "spokefs", "bin/spokefs", "the `binary` to measure")
	flag.StringVar(&cfg.Baseline, "baseline", "", "the `binary` of an earlier release, to compare CPU time with")
	flag.StringVar(&cfg.Dir, "dir", "", "`directory` on the file system to compare with (default: the temporary directory)")
	flag.Float64Var(&cfg.Scale, "scale", 1, "size of the data set: 1 is 20,000 files and 2 GiB of shards")
	flag.Int64Var(&cfg.Mbit, "mbit", 200, "link rate in Mbit/s")
	flag.DurationVar(&cfg.Least, "least", 3*time.Second, "minimum time for which each rate is measured")
	flag.StringVar(&cfg.GoNFS, "gonfs", "", "a go-nfs `server` to compare with")
	flag.BoolVar(&cfg.Peers, "peers", true, "compare with other servers where they are installed")
	flag.BoolVar(&cfg.tls, "tls", false, "give MinIO TLS, as a cloud's bucket has; only for -steps write or -steps cpu")
	flag.BoolVar(&cfg.plainStore, "plain-store", false, "use MinIO without the relay that makes it as slow as S3")
	flag.BoolVar(&cfg.Keep, "keep", false, "keep the working directory")
	flag.StringVar(&cfg.page, "page", "", "Markdown `file` in which to replace the results between the bench markers")
	steps := flag.String("steps", "", "comma-separated `steps` to run: in, juicefs, voters, near, far, write, cloud, weights, "+
		"overflow, tar, link, memory, unpack, cost, everyday, bytes, headline, copying, start, versions, cpu (default: up to everyday)")
	python := flag.String("python", debianPython, "a `program` with PyTorch, for the steps headline, copying, start and versions")
	flag.StringVar(&cfg.Chart, "chart", "bin/train.svg", "the `file` that the step headline, copying or versions draws")
	flag.StringVar(&cfg.models, "models", "", "a `directory` in which the step versions keeps its models for later runs")
	flag.IntVar(&cfg.Turns, "turns", 5, "how often the step cpu measures each path")
	flag.Func("paths", "comma-separated `paths` of the step cpu, copying or start (default: all with a target)", func(list string) error {
		cfg.Paths = strings.Split(list, ",")
		return nil
	})
	flag.Func("link", "a link of the step copying or start, in `Mbit/s`; may be repeated (default: their own)", func(text string) error {
		mbit, err := strconv.Atoi(text)
		if err != nil || mbit <= 0 {
			return errors.New("want a positive whole number")
		}
		cfg.links = append(cfg.links, mbit)
		return nil
	})
	flag.Func("tree", "a `directory` for the step bytes; repeat it for later versions", func(dir string) error {
		cfg.trees = append(cfg.trees, dir)
		return nil
	})
	flag.Parse()
	var err error
	if cfg.Loader, err = loaderCommand(*python, "."); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	if *steps != "" {
		cfg.Steps = strings.Split(*steps, ",")
	}
	if flag.NArg() > 0 || cfg.Scale <= 0 || cfg.Scale > 10 || cfg.Mbit <= 0 || cfg.Turns < 1 {
		flag.Usage()
		return 2
	}
	if cfg.tls && *steps != "write" && *steps != "cpu" {
		flag.Usage()
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r, err := Run(ctx, cfg)
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	if cfg.page != "" && *steps != "copying" { // that step writes its own
		if err := replace(cfg.page, r.summary("measured", condition.cell)); err != nil {
			fmt.Fprintln(os.Stderr, "bench:", err)
			return 1
		}
	}
	r.WriteTo(os.Stderr)
	for _, l := range r.Lines() {
		fmt.Println(l)
	}
	return 0
}

// A page holds the latest results between these markers.
const (
	beginMark = "<!-- bench: begin -->\n"
	endMark   = "<!-- bench: end -->\n"
)

// replace puts results between the marks of a page.
func replace(page, results string) error {
	old, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	head, rest, ok := strings.Cut(string(old), beginMark)
	_, tail, ok2 := strings.Cut(rest, endMark)
	if !ok || !ok2 {
		return fmt.Errorf("%s lacks the lines %q and %q", page, strings.TrimSpace(beginMark), strings.TrimSpace(endMark))
	}
	return os.WriteFile(page, []byte(head+beginMark+results+endMark+tail), 0o644)
}
