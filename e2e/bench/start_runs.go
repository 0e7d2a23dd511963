package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/testbed"
)

// The runs of the step "start", and their targets.

// startCost is what some work at a new site has cost.
type startCost struct {
	seconds float64
	warm    float64 // seconds for the same work once its data is at the site; 0 if that was not timed
	waits   int64   // opens and reads that have waited for the hub
	read    int64   // bytes
	wan     int64   // bytes, both ways
}

// importKind is what comes before an import.
type importKind int

const (
	firstAnywhere   importKind = iota
	afterWarming               // 'spokefs warm', whose time counts too
	afterOtherSite             // the same import at another site
	afterOwnModules            // that, and modules which the other site's job did not have
)

// startRow is some work, and the seconds that it should take at most.
type startRow struct {
	work string
	startCost
	target float64
}

func linkSeconds(bytes int64, mbit int) float64 { return float64(bytes) * 8 / 1e6 / float64(mbit) }

func (s *starting) measure(ctx context.Context, mbit int) error {
	for _, m := range s.mounts {
		if err := s.measureImports(ctx, m, mbit); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	for _, processes := range []int{1, 4} {
		c, err := s.timeModel(ctx, mbit, processes)
		if err != nil {
			return fmt.Errorf("the model: %w", err)
		}
		s.add(mbit, startRow{fmt.Sprint("pretrained-by-", processes), c, 1.15*linkSeconds(s.modelSize, mbit) + c.warm})
	}
	return nil
}

// measureImports runs the imports in an order in which each finds the start lists that it should.
func (s *starting) measureImports(ctx context.Context, m environmentMount, mbit int) error {
	kinds := []importKind{afterWarming, firstAnywhere, afterOtherSite}
	if !m.snapshot {
		kinds = append(kinds, afterOwnModules)
	}
	var warmed startCost
	for _, kind := range kinds {
		c, err := s.timeImport(ctx, m, mbit, kind)
		if err != nil {
			return err
		}
		withList := warmed.warm + 1.5*linkSeconds(c.read, mbit) + 2
		switch kind {
		case afterWarming:
			warmed = c
			s.table.add(linkName(mbit)+": warm-import-"+m.name, number(c.warm), "", "", "", "")
		case firstAnywhere:
			s.add(mbit, startRow{"first-import-" + m.name, c, 1.5 * warmed.seconds})
		case afterOtherSite:
			s.add(mbit, startRow{"known-import-" + m.name, c, withList})
		case afterOwnModules:
			s.add(mbit, startRow{"own-modules-" + m.name, c, withList})
		}
	}
	return nil
}

func (s *starting) add(mbit int, row startRow) {
	name := linkName(mbit) + ": " + row.work
	s.say("%s: %+v, with a target of %.1f s", name, row.startCost, row.target)
	s.table.add(name, number(row.seconds), number(row.target), fmt.Sprint(row.waits),
		number(float64(row.read)/1e6), number(float64(row.wan)/1e6))
	s.report.figures = append(s.report.figures, figure{id: fmt.Sprintf("%s-%d", row.work, mbit), what: name, conditions: []condition{
		atMost("the time against its target", row.seconds/row.target, 1),
	}})
}

// atNewSite calls work with a new spoke, and adds the spoke's counters to the times that work returns.
func (s *starting) atNewSite(ctx context.Context, cfg testbed.SpokeConfig, work func(*testbed.Spoke) (startCost, error)) (
	c startCost, err error,
) {
	cfg.Cache = startCache
	n, err := s.bed.StartSpoke(ctx, cfg)
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, n.Stop()) }()
	if c, err = work(n); err != nil {
		return c, err
	}
	status, err := n.Admin.Status(ctx)
	c.wan = status.Wan.Received + status.Wan.Sent
	for _, namespace := range status.Namespaces {
		if namespace.Spoke != nil {
			c.waits, c.read = c.waits+namespace.Spoke.Waits, c.read+namespace.Spoke.Read
		}
	}
	return c, errors.Join(err, s.logJobs(ctx, n))
}

// timeImport times an import by the environment's own Python. The hub's cache starts empty.
func (s *starting) timeImport(ctx context.Context, m environmentMount, mbit int, kind importKind) (startCost, error) {
	restart := s.bed.RestartCold
	if kind == afterOtherSite || kind == afterOwnModules {
		restart = s.bed.RestartWithLists
	}
	if err := restart(ctx, 0); err != nil {
		return startCost{}, err
	}
	cfg := testbed.SpokeConfig{Link: linkShape(mbit), Protocol: m.client.protocol()}
	portal, below := testbed.Portal, environmentFolder
	if m.snapshot {
		portal, below = environmentFolder, ""
		cfg.ReadOnlyPortal = portal
	}
	return s.atNewSite(ctx, cfg, func(n *testbed.Spoke) (c startCost, _ error) {
		began := time.Now()
		if kind == afterWarming {
			if err := runToEnd(ctx, s.cfg.Binary, "warm", portal+":/"+below, "--socket", n.Socket); err != nil {
				return c, err
			}
		}
		warming := time.Since(began).Seconds()
		seconds, err := s.runOnMount(ctx, n, m.client, portal, func(dir string) job { return importJob(filepath.Join(dir, below), kind) })
		c.seconds = warming + seconds[0]
		if kind == afterWarming {
			c.warm = seconds[0]
		}
		return c, err
	})
}

func importJob(environment string, kind importKind) job {
	program := "import torch, transformers"
	if kind == afterOwnModules {
		program = fmt.Sprintf("import sys; sys.path.append(%q); [__import__(f'own{i}') for i in range(%d)]; %s",
			filepath.Join(environment, ownFolder), ownModules, program)
	}
	command := shellWords(filepath.Join(environment, "bin", "python"), "-I", "-B", "-c", program)
	return job{script: "echo ready && read line && " + command + " && echo imported && read line", runs: 1, lastWord: "imported"}
}

// timeModel times from_pretrained twice, in some processes that have imported their libraries from the local disk.
func (s *starting) timeModel(ctx context.Context, mbit, processes int) (startCost, error) {
	if err := s.bed.RestartCold(ctx, 0); err != nil {
		return startCost{}, err
	}
	return s.atNewSite(ctx, testbed.SpokeConfig{Link: linkShape(mbit), Protocol: "fuse"}, func(n *testbed.Spoke) (startCost, error) {
		seconds, err := s.runOnMount(ctx, n, clients[0], testbed.Portal, func(dir string) job {
			script := []string{filepath.Join(s.scripts(), "pretrained.py"), filepath.Join(dir, modelRevision), fmt.Sprint(processes)}
			load := shellWords(slices.Concat(s.python(), script)...)
			return job{script: load + " && " + load, runs: 2, lastWord: "loaded"}
		})
		return startCost{seconds: seconds[0], warm: seconds[1]}, err
	})
}
