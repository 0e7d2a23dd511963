package planner

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/follow"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/history"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

// The saved state; see docs/internals/formats/prefetch.md.
const (
	stateMagic   = "SPPF"
	stateVersion = 1
	stateHead    = 12 // bytes: the magic, the version and the checksum
	savedReads   = 1 << 14
	readLen      = 25 // bytes of one saved read
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// State is what the planner has learned, copied out of it.
type State struct {
	// Namespace and History identify the namespace whose inode numbers the state uses.
	Namespace uint64     `json:"namespace"`
	History   uint64     `json:"history"`
	Weights   []float32  `json:"weights"`
	Reads     []byte     `json:"reads"`
	Sets      []savedSet `json:"sets"`
}

type savedSet struct {
	Root     fabric.Ino    `json:"root"`
	Kind     prefetch.Kind `json:"kind"`
	Seeds    []uint32      `json:"seeds"`
	Repeats  bool          `json:"repeats"`
	Template model.Parts   `json:"template"`
	// Files is a hash of the files' inode numbers and sizes. The bitmaps apply only while it is the same.
	Files    uint64 `json:"files"`
	Epoch    int    `json:"epoch"`
	Read     bitmap `json:"read"`     // files read in this epoch
	Residual bitmap `json:"residual"` // files yet to be read in it
	Held     bitmap `json:"held"`     // units
}

type bitmap []byte

func newBitmap(n int, set func(i int32) bool) bitmap {
	b := make(bitmap, (n+7)/8)
	for i := range int32(n) {
		if set(i) {
			b[i/8] |= 1 << (i % 8)
		}
	}
	return b
}

func (b bitmap) has(i int32) bool { return int(i/8) < len(b) && b[i/8]>>(i%8)&1 != 0 }

func (s *dataSet) fingerprint() uint64 {
	h := uint64(len(s.units))
	for i := range s.files {
		h = ((h^uint64(s.files[i].ino))*0x100000001b3 ^ uint64(s.files[i].size)) * 0x100000001b3
	}
	return h
}

// savedReads returns the log of the model that keeps one.
func (ct *catalog) savedReads() *history.Log {
	for _, m := range ct.loose.models {
		if saver, ok := m.Model.(model.Saver); ok {
			return saver.Reads()
		}
	}
	return &history.Log{}
}

// State returns a copy of what should survive a restart.
func (p *Planner) State() State {
	st := State{Weights: slices.Clone(p.dispatcher.gate.Weights[:])}
	for _, e := range p.catalog.savedReads().Recent(savedReads) {
		for _, v := range []uint64{uint64(e.Ino), uint64(e.Off), uint64(e.Size)} {
			st.Reads = binary.LittleEndian.AppendUint64(st.Reads, v)
		}
		st.Reads = append(st.Reads, e.Group)
	}
	for _, s := range p.catalog.sets {
		if s.orders.FirstIndex() == nil || s.records != nil {
			continue // made by a plan, which the job will submit again, or by an epoch of reads
		}
		seeds, repeats := s.orders.Seeds()
		st.Sets = append(st.Sets, savedSet{
			Root: s.Root, Kind: s.Kind, Seeds: seeds, Repeats: repeats,
			Template: s.parts.Clone(),
			Files:    s.fingerprint(), Epoch: s.epochs.Number,
			Read:     newBitmap(len(s.files), s.epochs.Read),
			Residual: newBitmap(len(s.files), s.epochs.Residual),
			Held:     newBitmap(len(s.units), func(u int32) bool { return s.units[u].slot != 0 }),
		})
	}
	st.Sets = append(st.Sets, p.saved[:min(len(p.saved), maxSets-len(st.Sets))]...)
	return st
}

// Restore gives a new planner the state of an earlier one. The gate's weights are halved, so that old lessons
// fade. A data set's state is used when a job reads it again.
func (p *Planner) Restore(st State) {
	for i, w := range st.Weights {
		p.dispatcher.gate.Weights[i] = w / 2
	}
	var reads []history.Entry
	for r, le := st.Reads, binary.LittleEndian; len(r) >= readLen; r = r[readLen:] {
		e := history.Entry{Ino: fabric.Ino(le.Uint64(r)), Off: int64(le.Uint64(r[8:])), Size: int64(le.Uint64(r[16:])), Group: r[24]}
		inFile := e.Off >= 0 && e.Off < e.Size
		if e.Ino != 0 && inFile && e.Size <= fabric.MaxFileSize {
			reads = append(reads, e)
		}
	}
	p.catalog.savedReads().Restore(reads)
	p.saved = st.Sets
}

// restore applies the saved state of a data set that has just been surveyed, after the given visits.
func (p *Planner) restore(s *dataSet, visited []int32) {
	i := slices.IndexFunc(p.saved, func(old savedSet) bool { return old.Root == s.Root && old.Kind == s.Kind })
	if i < 0 {
		return
	}
	old := p.saved[i]
	p.saved = slices.Delete(p.saved, i, i+1)
	s.orders.SetSeeds(old.Seeds, old.Repeats)
	p.catalog.restoreParts(s, old.Template)
	if old.Files != s.fingerprint() {
		return
	}
	for u := range int32(len(s.units)) {
		if r := s.rangeOf(u); old.Held.has(u) && p.retainer.held+r.Len <= p.retainer.space {
			p.retainer.hold(s, u)
			p.effects.Retain(r, Hold)
			s.account.Read(r.Len) // the job earned these bytes before the restart
			if old.Read.has(s.units[u].file) {
				p.retainer.finish(s, u)
			}
		}
	}
	repeats := 0
	for _, n := range visited {
		if old.Read.has(n) {
			repeats++
		}
	}
	if repeats*8 <= len(visited) { // the job is going on with the same epoch
		s.epochs.Resume(old.Epoch, old.Read.has, old.Residual.has)
	}
}

// Encode returns the state in its stored form.
func (st State) Encode() ([]byte, error) {
	body, err := json.Marshal(st)
	if err != nil {
		return nil, err
	}
	out := binary.LittleEndian.AppendUint32([]byte(stateMagic), stateVersion)
	out = binary.LittleEndian.AppendUint32(out, crc32.Checksum(body, castagnoli))
	return append(out, body...), nil
}

// DecodeState reads what Encode wrote.
func DecodeState(p []byte) (st State, err error) {
	if len(p) < stateHead || !bytes.HasPrefix(p, []byte(stateMagic)) {
		return st, errors.New("not a prefetch state file")
	}
	if v := binary.LittleEndian.Uint32(p[4:]); v != stateVersion {
		return st, fmt.Errorf("unsupported version %d, want %d", v, stateVersion)
	}
	if crc32.Checksum(p[stateHead:], castagnoli) != binary.LittleEndian.Uint32(p[8:]) {
		return st, errors.New("checksum mismatch")
	}
	if err := json.Unmarshal(p[stateHead:], &st); err != nil {
		return State{}, err
	}
	bad := len(st.Weights) != gate.Weights || len(st.Sets) > maxSets || slices.ContainsFunc(st.Sets, func(s savedSet) bool {
		return s.Epoch < 1 || len(s.Seeds) > follow.MaxSeeds || !s.Template.Valid()
	})
	if bad {
		return State{}, errors.New("a table has the wrong size")
	}
	return st, nil
}
