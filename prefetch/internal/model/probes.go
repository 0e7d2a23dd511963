package model

import (
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
)

// PyTorch and safetensors touch the start of every tensor, one by one, before they read the first. Such a read is a probe.

const (
	// maxProbe is the most that a reader and its kernel take to see the start of a tensor.
	maxProbe = 2 << 20
	// largeTensor is the size from which the kernel's reads around probes usually leave the middle of a tensor out.
	largeTensor = 512 << 10
)

// probing is the probes of a file of tensors.
type probing struct {
	probes    int    // of different tensors in a row
	lastProbe int    // the member that was probed last
	probed    []bool // by member: its start has been fetched; nil until the reader probes
	// before and after are the most bytes that a probe has taken on each side of a tensor's start.
	before, after int64
}

// shortSpan returns a span if it may be a probe, and otherwise nothing. The units at its ends still have to be fetched.
func shortSpan(span extent.Range) extent.Range {
	if span.Len > maxProbe {
		return extent.Range{}
	}
	return span
}

// probe reports whether a read in a span only touches the start of a tensor.
func (m *containers) probe(v View, l *layout, e *Event, span extent.Range) bool {
	if span.Len > maxProbe {
		l.probes = 0
		if l.probed != nil { // the first tensor follows the index without a jump
			m.beginLoad(l, e.Off)
		}
		return false
	}
	page := v.Limits().Page
	i, ok := l.memberAt(span.End() + page) // the first request around a fault ends before the fault's page
	if !ok {
		return false
	}
	tensor := l.members[i]
	before, after := tensor.Off-span.Off, span.End()-tensor.Off
	goesOn := e.Off > tensor.Off+page && after > before+page // the kernel reads as much after a fault as before it
	onlyAtStart := before >= 0 && !goesOn && after <= tensor.Len/2
	if !onlyAtStart || l.hasReadBefore(i, span) {
		return false
	}
	if i != l.lastProbe {
		l.lastProbe = i
		l.probes++
	}
	needsHub := e.Hit != prefetch.Resident || l.probed != nil // a hit may be of a probe that was fetched ahead
	if probes := m.probesInARow(l); probes > 1 && after > 0 && needsHub {
		m.queueLoad(l)
		l.widenProbes(before, after, page)
		ahead := int(min(MaxPieces, v.Limits().Space/8/(l.before+l.after+extent.ChunkSlack)))
		l.expectProbes(v, min(ahead, 8*probes))
	}
	return tensor.Len >= e.File.UnitSize && (!l.loading || l.probes > 1)
}

// hasReadBefore reports whether a span has the middle of a large member before member i. It has then been read for that one.
func (l *layout) hasReadBefore(i int, span extent.Range) bool {
	for i--; i >= 0 && l.members[i].Off+l.members[i].Len/2 >= span.Off; i-- {
		if l.members[i].Len >= largeTensor {
			return true
		}
	}
	return false
}

// probesInARow counts the probes of a file, and those of the other shards that are not being read yet.
func (m *containers) probesInARow(l *layout) int {
	probes := l.probes
	for _, shard := range m.loads {
		if shard != l && !shard.loading {
			probes += shard.probes
		}
	}
	return probes
}

// widenProbes takes the extent of a probe. If that is wider than what was fetched for the next ones, they are asked for again.
func (p *probing) widenProbes(before, after, page int64) {
	if before > p.before+page || after > p.after+page {
		clear(p.probed)
		p.before, p.after = max(p.before, before), max(p.after, after)
	}
}

// expectProbes asks for the starts of so many members after the one that was probed last. It goes on at the start of the
// file, where a shard has its layer 10 before its layer 9.
func (l *layout) expectProbes(v View, count int) {
	if l.probed == nil {
		l.probed = make([]bool, len(l.members))
	}
	l.probed[l.lastProbe] = true
	page := v.Limits().Page
	for step := range min(count, len(l.members)) {
		if next := (l.lastProbe + 1 + step) % len(l.members); !l.probed[next] {
			l.probed[next] = true
			start := l.members[next].Off
			off, end := max(0, start-l.before-2*page), min(start+l.after+2*page, l.size)
			v.ExpectPiece(Format, formatProbe, extent.Range{Ino: l.ino, Off: off, Len: end - off})
		}
	}
}
