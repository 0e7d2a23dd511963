package planner

import (
	"testing"

	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/format"
)

// largePage is the page of the kernels for NVIDIA's Grace.
const largePage = 64 << 10

func (a *archive) withLargePages() *archive {
	a.kernelPage = largePage
	a.request = largePage
	a.SetPageSize(largePage)
	return a
}

func TestStripesAreFoundInLargePages(t *testing.T) {
	const mine, nodes = 1200, 32
	for _, length := range []int64{30_000, 110_000, 300_000} {
		a := newArchive(mine*nodes, 1, length, 2).withLargePages()
		hits := a.read(loader{1, 4, 16}.openings(shareOf(a.samples, 1, nodes), 10))
		if hits < 0.9 || a.fetched > mine*(length+5*largePage) {
			t.Errorf("samples of %d bytes: hit ratio %.2f, %d bytes fetched for each", length, hits, a.fetched/mine)
		}
	}
}

func TestPlannedRangesCoverLargePages(t *testing.T) {
	const n = 100_000
	for _, length := range []int64{8192, 110_000} {
		a := newArchive(n, 1, length, 0.01).withLargePages()
		samples := randperm.Perm(1<<31, n)[:2000]
		if err := a.Submit(a.now, a.plan("job", samples)); err != nil {
			t.Fatal(err)
		}
		a.settleDown()
		if hits := a.read(loader{1, 4, 16}.openings(samples, 1)); hits < 0.95 {
			t.Errorf("samples of %d bytes: hit ratio %.2f", length, hits)
		}
	}
}

func TestASeedIsFoundInLargePages(t *testing.T) {
	const n = 1500
	a := newArchive(n, 1, 200_000, 0.3).withLargePages()
	a.scan = true
	for epoch := range uint32(3) {
		if hits := a.read(loader{1, 4, 16}.openings(randperm.Perm(7+epoch, n), 1)); epoch == 2 && hits < 0.9 {
			t.Errorf("hit ratio %.2f", hits)
		}
	}
}

func TestProbesOfTensorsCoverLargePages(t *testing.T) {
	m := &network{archive: newArchive(modelTensors, 1, tensorSize, 2).withLargePages()}
	const length = tensorSize - 25_000 // so that each begins elsewhere in its page
	for i := range modelTensors {
		m.members = append(m.members, format.Member{Off: int64(i) * length, Len: length, Tensor: 1 + i})
	}
	m.readAt(0, largePage)
	m.Parsed(firstIno, prefetch.Zip, m.members)
	for i, member := range m.members[1:] {
		if !m.readAt(member.Off&^(largePage-1), largePage) && i >= 2 {
			t.Fatalf("probe %d missed", i)
		}
	}
}

func TestARepeatedOrderIsFoundInLargePages(t *testing.T) {
	const n = 1500
	a := newArchive(n, 1, 110_000, 0.3).withLargePages()
	a.scan = true
	for epoch := range 3 {
		if hits := a.read(loader{1, 4, 16}.openings(randperm.Perm(1<<31, n), 1)); epoch == 2 && hits < 0.9 {
			t.Errorf("hit ratio %.2f", hits)
		}
	}
}
