package nfspeers

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
)

// The nodes agree on one writer for each file of a version 3 client. They all ask the same arbiter, which accepts the first
// proposal. See "Writes of version 3" in docs/internals/nfs-site.md.

const (
	// askAgainAfter is how long a node relies on an arbiter's answer, or on its silence.
	askAgainAfter = 5 * time.Second
	// writerMemory is how long a file keeps its writer after the last question. Linux commits within 35 s.
	writerMemory = time.Minute
)

// proposal is the question to an arbiter.
type proposal struct {
	File   uint64 `json:"file"`
	Writer uint32 `json:"writer"`
	Failed uint32 `json:"failed"` // a writer that has not answered, or 0
}

// Writer implements nfs.Siblings.
func (p *Peers) Writer(file uint64, failed uint32) uint32 {
	if writer, ok := p.writers.get(file, askAgainAfter); ok && writer != failed {
		return writer
	}
	writer, _, _ := p.proposing.Do(strconv.FormatUint(file^uint64(failed), 16), func() (any, error) {
		writer, ok := p.writers.get(file, writerMemory) // a new arbiter learns of it in this way
		if !ok || writer == failed {
			writer = p.Tag()
		}
		writer = p.propose(proposal{file, writer, failed})
		p.writers.put(file, writer)
		return writer, nil
	})
	return writer.(uint32)
}

// propose returns the decision of the first of a file's arbiters that answers.
func (p *Peers) propose(q proposal) uint32 {
	others, _, _ := p.site.View()
	for _, name := range arbiters(q.File, append(slices.Clone(others), p.name)) {
		if name == p.name {
			break
		}
		if _, silent := p.silent.get(name, askAgainAfter); silent || tagOf(name) == q.Failed {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), answerTime)
		writer, err := sitecache.Call[uint32](ctx, p.site, name, sitecache.ServiceNFSWriter, q)
		cancel()
		if err == nil {
			return writer
		}
		p.silent.put(name, struct{}{})
	}
	return p.decide(q)
}

// arbiters sorts nodes into the order in which they are asked about a file.
func arbiters(file uint64, nodes []string) []string {
	slices.SortFunc(nodes, func(a, b string) int { return cmp.Compare(xxh3.HashStringSeed(a, file), xxh3.HashStringSeed(b, file)) })
	return nodes[:min(len(nodes), maxAsked)]
}

// decide answers a proposal as the arbiter.
func (p *Peers) decide(q proposal) uint32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	writer, ok := p.decisions.get(q.File, writerMemory)
	if !ok || writer == q.Failed {
		writer = q.Writer
	}
	p.decisions.put(q.File, writer)
	return writer
}
