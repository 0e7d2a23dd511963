package hubnode

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

const modelSize = 24 << 20

// farSite starts a spoke behind a link on which deltas pay.
func (n *testNode) farSite(t *testing.T, name string) *testNode {
	t.Helper()
	token := n.tokenOf(t, name, 1, system.Grant{Namespace: "main"})
	cfg, err := config.Parse("test", fmt.Appendf(nil, "[spoke]\ndata = %q\nwan = '6ms,800mbit'\n", t.TempDir()))
	must(t, err)
	must(t, spokenode.Join(t.Context(), cfg.Spoke.Data, token, thisMachine))
	s := &testNode{cfg: cfg}
	// On a busy machine a timer would flush a file midway, and a rest of less than 4 MiB gets no deltas.
	s.spokeDeps.Tune = local.NoFlushTimer
	t.Cleanup(s.stop)
	s.start(t)
	return s
}

func (n *testNode) saveModel(t *testing.T, name string, weights []byte) {
	t.Helper()
	must(t, fsutil.ReplaceFile(t.Context(), n.root(t), name, bytes.NewReader(weights)))
	must(t, n.spoke.Namespaces()["main"].FlushAll(t.Context()))
}

func (n *testNode) loadModel(t *testing.T, name string, want []byte) {
	t.Helper()
	var got bytes.Buffer
	must(t, fsutil.ReadFile(t.Context(), n.root(t), name, &got))
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("%s is read with other bytes", name)
	}
}

// warmModel fetches a file as 'spokefs warm' does.
func (n *testNode) warmModel(t *testing.T, name string) {
	t.Helper()
	a, err := n.root(t).Lookup(t.Context(), fabric.RootIno, name)
	must(t, err)
	main := n.spoke.Namespaces()["main"]
	refs, runs, err := main.FileRuns(t.Context(), []fabric.Ino{a.Ino})
	must(t, err)
	_, err = main.Cache().FillRuns(t.Context(), cache.FillOptions{Class: storage.Prefetch}, refs[0], runs[0])
	must(t, err)
}

// linkUse returns what do has added to the nodes' links in both directions, and what deltas have saved there, as shares of a model.
func linkUse(nodes []*testNode, do func()) (crossed, saved float64) {
	var socket, deltas int64
	count := func(sign int64) {
		for _, n := range nodes {
			link := n.remote.Link()
			socket += sign * (link.Up.Socket + link.Down.Socket)
			deltas += sign * (link.Up.SavedByDeltas + link.Down.SavedByDeltas)
		}
	}
	count(-1)
	do()
	count(1)
	return float64(socket) / modelSize, float64(deltas) / modelSize
}

func (n *testNode) linkUse(do func()) (crossed, saved float64) { return linkUse([]*testNode{n}, do) }

// skipIfShort is for the tests that only vary how the earlier version is found.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("each model takes a long time under the race detector, and TestOnlyTheChangedWeightsCrossTheLink has the same transfers")
	}
}

func TestOnlyTheChangedWeightsCrossTheLink(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	west, east := h.farSite(t, "west"), h.farSite(t, "east")
	weights := local.Weights(1, modelSize, 2)
	west.saveModel(t, "first", weights)
	east.loadModel(t, "first", weights)
	for i, c := range []struct {
		what, name string
		before     func()
	}{
		{"another name", "second", func() {}},
		{"a replaced file", "second", func() {}},
		{"removed versions", "third", func() {
			must(t, fsutil.RemoveAll(t.Context(), west.root(t), "first"))
			must(t, fsutil.RemoveAll(t.Context(), west.root(t), "second"))
		}},
	} {
		if testing.Short() && i > 0 {
			t.Log("-short leaves out the other cases")
			break
		}
		c.before()
		weights = local.Step(uint64(i), weights, 0.01)
		up, savedUp := west.linkUse(func() { west.saveModel(t, c.name, weights) })
		down, savedDown := east.linkUse(func() { east.warmModel(t, c.name) })
		if max(up, down) > 0.03 || min(savedUp, savedDown) < 0.9 {
			t.Errorf("%s: %.3f went up and %.3f down; deltas saved %.3f and %.3f", c.what, up, down, savedUp, savedDown)
		}
		east.loadModel(t, c.name, weights)
		h.loadModel(t, c.name, weights)
	}

	// A reader does not wait for the search, so how much it gets whole depends on its pace.
	weights = local.Step(9, weights, 0.01)
	west.saveModel(t, "streamed", weights)
	if _, saved := east.linkUse(func() { east.loadModel(t, "streamed", weights) }); saved < 0.5 {
		t.Errorf("deltas saved a reader %.3f", saved)
	}

	unrelated := local.Weights(2, modelSize, 2)
	_, saved := linkUse([]*testNode{west, east}, func() {
		west.saveModel(t, "streamed", unrelated)
		east.loadModel(t, "streamed", unrelated)
	})
	if saved != 0 {
		t.Errorf("deltas saved %.3f of an unrelated file", saved)
	}
}

func TestTheHubKeepsTheWritersDeltasForReaders(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	h.stop()
	h.cfg.Hub.Cache = &config.Size{Bytes: 1 << 30}
	h.start(t)
	west, east := h.farSite(t, "west"), h.farSite(t, "east")
	weights := local.Weights(1, modelSize, 2)
	west.saveModel(t, "0", weights)
	east.warmModel(t, "0")
	cache := h.hub.cache.stores["main"]
	// The reader skips version 2, so the writer's deltas of version 3 have a base that it lacks.
	for step := range 3 {
		name := fmt.Sprint(step + 1)
		weights = local.Step(uint64(step), weights, 0.005)
		west.saveModel(t, name, weights)
		if name == "2" {
			continue
		}
		before := cache.Stats().Hits
		crossed, _ := east.linkUse(func() { east.warmModel(t, name) })
		east.loadModel(t, name, weights)
		hits := cache.Stats().Hits - before
		if crossed > 0.03 || name == "1" && hits < modelSize/(100<<10) {
			t.Errorf("version %s: %.3f crossed the link, and the hub's cache had %d hits", name, crossed, hits)
		}
	}
}

func TestTheEarlierVersionIsFoundInOtherLayouts(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	west, east := h.farSite(t, "west"), h.farSite(t, "east")
	const shards, shardSize = 20, 4 << 20
	weights := local.Weights(1, shards*shardSize, 2)
	publish := func(version string) (saved float64) {
		_, saved = linkUse([]*testNode{west, east}, func() {
			for i := range shards {
				west.saveModel(t, fmt.Sprint(version, i), weights[i*shardSize:][:shardSize])
			}
			for i := range shards {
				east.warmModel(t, fmt.Sprint(version, i))
			}
		})
		return saved * modelSize / float64(2*len(weights))
	}
	publish("first")
	weights = local.Step(1, weights, 0.01)
	if saved := publish("second"); saved < 0.95 {
		t.Errorf("deltas saved %.3f of many equal shards", saved)
	}

	weights = local.Weights(2, modelSize/2, 2)
	west.saveModel(t, "state", slices.Concat(noise(1, modelSize/2), weights))
	east.loadModel(t, "state", slices.Concat(noise(1, modelSize/2), weights))
	later := slices.Concat(noise(2, modelSize/2+64), local.Step(2, weights, 0.01))
	if _, saved := east.linkUse(func() { east.saveModel(t, "resumed", later) }); saved < 0.4 {
		t.Errorf("deltas saved %.3f of a file whose second half are weights that its writer has only read", saved)
	}
}

func TestAnEarlierVersionThatArrivesAfterTheSearchIsFound(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	east := h.farSite(t, "east")
	first := local.Weights(1, modelSize, 2)
	second := local.Step(1, first, 0.01)
	h.saveModel(t, "first", first)
	h.saveModel(t, "second", second)

	// This searches while nothing is cached, as a read of the header does.
	a, err := east.root(t).Lookup(t.Context(), fabric.RootIno, "second")
	must(t, err)
	_, _, err = east.spoke.Namespaces()["main"].FileRuns(t.Context(), []fabric.Ino{a.Ino})
	must(t, err)

	east.warmModel(t, "first")
	if crossed, _ := east.linkUse(func() { east.warmModel(t, "second") }); crossed > 0.03 {
		t.Errorf("%.3f crossed the link", crossed)
	}
	east.loadModel(t, "second", second)
}

// An S3 multipart upload ends in such a clone.
func TestAFileThatWasJoinedFromPartsIsAnEarlierVersion(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	west := h.farSite(t, "west")
	create := func(name string, data []byte) fabric.Ino {
		west.saveModel(t, name, data)
		a, err := west.root(t).Lookup(t.Context(), fabric.RootIno, name)
		must(t, err)
		return a.Ino
	}
	weights := local.Weights(1, modelSize, 2)
	var parts []fabric.Part
	for data := range slices.Chunk(weights, modelSize/3) {
		parts = append(parts, fabric.Part{Ino: create(fmt.Sprint("part", len(parts)), data), Len: -1})
	}
	_, err := west.root(t).Clone(t.Context(), create("first", nil), parts)
	must(t, err)

	weights = local.Step(1, weights, 0.01)
	if crossed, _ := west.linkUse(func() { west.saveModel(t, "second", weights) }); crossed > 0.03 {
		t.Errorf("%.3f crossed the link", crossed)
	}
	h.loadModel(t, "second", weights)
}

func (n *testNode) wantExplained(t *testing.T, name, want string) {
	t.Helper()
	a, err := n.root(t).Lookup(t.Context(), fabric.RootIno, name)
	must(t, err)
	x, err := n.spoke.Namespaces()["main"].Explain(t.Context(), a.Ino)
	if err != nil || !strings.Contains(strings.Join(x.Reasons, " "), want) {
		t.Errorf("%s is explained as %q, want %q: %v", name, x.Reasons, want, err)
	}
}

func TestTheEarlierVersionIsFoundAfterARestart(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	west, east := h.farSite(t, "west"), h.farSite(t, "east")
	sites := []*testNode{west, east}
	publish := func(name string, weights []byte, explained string) (crossed float64) {
		crossed, _ = linkUse(sites, func() {
			west.saveModel(t, name, weights)
			east.warmModel(t, name)
		})
		for _, n := range sites {
			n.wantExplained(t, name, explained)
		}
		return crossed
	}
	weights := local.Weights(1, modelSize, 2)
	publish("first", weights, "no other file of its size")
	for _, n := range sites {
		n.stop()
		n.start(t)
	}
	if crossed := publish("second", local.Step(1, weights, 0.01), "as deltas"); crossed > 0.06 {
		t.Errorf("%.3f crossed both links", crossed)
	}
	publish("unrelated", local.Weights(2, modelSize, 2), "resembles none")
	publish("small", weights[:1<<20], "4 MiB or more")
}

func TestTheStartOfAFileThatIsStillWrittenComesAsDeltas(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	east := h.farSite(t, "east")
	first := local.Weights(1, modelSize, 2)
	h.saveModel(t, "first", first)
	east.warmModel(t, "first")
	h.saveModel(t, "second", local.Step(1, first, 0.01)[:modelSize/2])
	a, err := h.root(t).Lookup(t.Context(), fabric.RootIno, "second")
	must(t, err)
	crossed, _ := east.linkUse(func() { // as a pin fetches it
		main := east.spoke.Namespaces()["main"]
		refs, runs, err := main.PeekedRuns(t.Context(), []fabric.Ino{a.Ino})
		must(t, err)
		_, err = main.Cache().FillRuns(t.Context(), cache.FillOptions{Class: storage.Prefetch}, refs[0], runs[0])
		must(t, err)
	})
	if crossed > 0.03 {
		t.Errorf("%.3f crossed the link", crossed)
	}
}
