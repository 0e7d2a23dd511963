// Package ownjobs keeps the jobs of different readers apart, and selects what a reader may see of a node's report.
package ownjobs

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
	"github.com/spokefs/spokefs/fabric/spoke/hints/treewalk"
	"github.com/spokefs/spokefs/prefetch"
)

// maxDepth is how many directories may lie between a reader's directory and a data set.
const maxDepth = 64

// Tag returns what the prefetcher's names of a reader's jobs end in. Plans of one name queue up and can be withdrawn, so
// nobody must be able to name the job of another user, portal or access key.
func Tag(r *plan.Reader) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", r.Portal, r.Key, r.Who.UID))
	return fmt.Sprintf("#%x", sum[:12])
}

var (
	anyTag = regexp.MustCompile(`#[0-9a-f]{24}`)
	// quotedJob matches the name of a job in a line of advice.
	quotedJob = regexp.MustCompile(` "[^"]*` + anyTag.String() + `"`)
)

// Untag gives the jobs in a report the names that their readers know.
func Untag(jobs []prefetch.Job) {
	for _, j := range jobs {
		for _, texts := range [][]string{j.Plans, j.Advice} {
			for i, text := range texts {
				texts[i] = anyTag.ReplaceAllString(text, "")
			}
		}
	}
}

// Report is a reader's part of a prefetch.Report.
type Report struct {
	RTT       time.Duration  `json:"rtt_ns"`
	Bandwidth int64          `json:"bandwidth"`
	Limit     string         `json:"limit,omitempty"`
	Jobs      []prefetch.Job `json:"jobs"`
}

// Select returns the data sets at or below the reader's directory for which it has a plan, and those without any plan that
// it may list. Their paths are relative to that directory. Clients and the names of others' jobs are left out.
//
// Overlapping plans share a data set, whose directory may be out of the reader's reach. The directory of its own plan then stands in.
func Select(ctx context.Context, portal fabric.Portal, r *plan.Reader, all prefetch.Report, planned *Dirs) (Report, error) {
	out := Report{RTT: all.RTT, Bandwidth: all.Bandwidth, Limit: all.Limit, Jobs: []prefetch.Job{}}
	tag := Tag(r)
	for _, j := range all.Jobs {
		own := slices.DeleteFunc(slices.Clone(j.Plans), func(name string) bool { return !strings.HasSuffix(name, tag) })
		if j.Root == 0 || len(own) == 0 && len(j.Plans) > 0 {
			continue
		}
		dir, ok, err := firstReachable(ctx, portal, r, append([]fabric.Ino{j.Root}, planned.of(own)...), j.Path, len(own) > 0)
		if err != nil {
			return Report{}, err
		}
		if !ok {
			continue
		}
		j.Root = 0
		j.Path = cmp.Or(dir, ".")
		j.Plans = own
		j.Clients = nil
		j.Advice = withoutOtherJobs(j.Advice, tag)
		out.Jobs = append(out.Jobs, j)
	}
	Untag(out.Jobs)
	return out, nil
}

// firstReachable returns the path of the first of some directories that the reader may be told of. hints is their likely path.
func firstReachable(
	ctx context.Context, portal fabric.Portal, r *plan.Reader, dirs []fabric.Ino, hints string, planned bool,
) (dir string, ok bool, err error) {
	for _, ino := range dirs {
		dir, err := pathOf(ctx, portal.As(fabric.Cred{FailAfter: r.Who.FailAfter}), r.Dir, ino, hints)
		if err == nil {
			err = checkReader(ctx, portal, r, dir, ino, planned)
		}
		switch fabric.CodeOf(err) {
		case fabric.OK:
			return dir, true, nil
		case fabric.Denied, fabric.NotExist, fabric.NotDir, fabric.Stale, fabric.Held:
		default:
			return "", false, fmt.Errorf("jobs: %w", fabric.CodeOf(err)) // err may name what the reader must not see
		}
	}
	return "", false, nil
}

func withoutOtherJobs(advice []string, tag string) (lines []string) {
	for _, line := range advice {
		if !strings.Contains(line, tag) {
			line = quotedJob.ReplaceAllString(line, "")
		}
		lines = append(lines, line)
	}
	return lines
}

// pathOf returns the path from base to a data set's directory, or NotExist if that is not below base.
func pathOf(ctx context.Context, fs fabric.FS, base, root fabric.Ino, hints string) (string, error) {
	base = cmp.Or(base, fs.Root())
	chain := []fabric.Ino{root} // upwards
	for dir := root; dir != base; {
		if dir == fs.Root() || len(chain) > maxDepth {
			return "", fabric.NotExist
		}
		var err error
		if dir, err = parentOf(ctx, fs, base, dir); err != nil {
			return "", err
		}
		chain = append(chain, dir)
	}
	found := ""
	for i, dir := range chain[:len(chain)-1] {
		name, err := nameIn(ctx, fs, chain[i+1], dir, path.Base(hints))
		if err != nil {
			return "", err
		}
		found = path.Join(name, found)
		hints = path.Dir(hints)
	}
	return found, nil
}

// parentOf returns the directory above dir. The way out of a snapshot is the directory .snapshot of base, or else that of
// the snapshot's top.
func parentOf(ctx context.Context, fs fabric.FS, base, dir fabric.Ino) (fabric.Ino, error) {
	a, err := fs.Stat(ctx, dir)
	if err != nil {
		return 0, err
	}
	isTop := a.Parent == 0 || a.Parent == dir
	if in := dir.Snapshot(); in != 0 && in != fabric.SnapshotNames && in != base.Snapshot() {
		if !isTop && dir.Live() != base.Live() {
			_, err := nameIn(ctx, fs, a.Parent.In(fabric.SnapshotNames), a.Parent, "")
			if code := fabric.CodeOf(err); code != fabric.NotExist && code != fabric.Stale {
				return a.Parent, err
			}
		}
		return dir.In(fabric.SnapshotNames), nil
	}
	if isTop {
		return 0, fabric.NotExist
	}
	return a.Parent, nil
}

// nameIn returns the name of dir in its parent. It lists the parent only if the hint is wrong.
func nameIn(ctx context.Context, fs fabric.FS, parent, dir fabric.Ino, hint string) (string, error) {
	if dir.Snapshot() == fabric.SnapshotNames {
		return fabric.SnapshotDir, nil
	}
	if fabric.CheckName(hint) == fabric.OK {
		if a, err := fs.Lookup(ctx, parent, hint); err == nil && a.Ino == dir {
			return hint, nil
		}
	}
	for e, err := range fs.ReadDir(ctx, parent, fabric.Pos{}) {
		if err != nil || e.Attr.Ino == dir {
			return e.Name, err
		}
	}
	return "", fabric.NotExist
}

// checkReader returns Denied unless the reader can reach a data set's directory. Without a plan of its own, it must also be
// able to list that directory and those in it, because the report counts their files.
func checkReader(ctx context.Context, portal fabric.Portal, r *plan.Reader, dir string, ino fabric.Ino, planned bool) error {
	prefix := strings.TrimPrefix(dir+"/", "/")
	who, ok := r.As(prefix, true)
	if !ok && planned {
		who, ok = r.As(prefix, false)
	}
	if !ok {
		return fabric.Denied
	}
	fs := portal.As(who)
	root, err := treewalk.Lookup(ctx, fs, cmp.Or(r.Dir, fs.Root()), dir)
	if err != nil {
		return err
	}
	if root.Ino != ino { // it has just been renamed
		return fabric.Stale
	}
	if planned {
		return treewalk.MaySearch(ctx, fs, root.Ino)
	}
	const withoutSubdirectories = 2
	if err := mayList(ctx, fs, root.Ino); err != nil || root.Nlink == withoutSubdirectories {
		return err
	}
	for e, err := range fs.ReadDir(ctx, root.Ino, fabric.Pos{}) {
		if err == nil && e.Attr.Type == fabric.TypeDir && e.Name != fabric.HiddenDir {
			err = mayList(ctx, fs, e.Attr.Ino)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func mayList(ctx context.Context, fs fabric.FS, dir fabric.Ino) error {
	const want = fabric.PermRead | fabric.PermExec
	got, err := fs.Access(ctx, dir, want)
	if err == nil && got != want {
		return fabric.Denied
	}
	return err
}
