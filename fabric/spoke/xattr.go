package spoke

import (
	"context"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// Xattr implements fabric.FS.
func (v *view) Xattr(ctx context.Context, ino fabric.Ino, name string, p []byte) (int, error) {
	if name == fabric.StaleXattr {
		if age, ok := v.p.Stale(); ok {
			return copyValue(p, strconv.AppendInt(nil, int64(age.Seconds()), 10))
		}
		return 0, fabric.NoXattr
	}
	ctx, cancel := v.reading(ctx)
	defer cancel()
	st, err := v.s.full(ctx, ino, false)
	if err != nil {
		return 0, err
	}
	x := v.s.described(ino, st.Xattrs)
	i := sort.Search(len(x), func(i int) bool { return x[i].Name >= name })
	if i == len(x) || x[i].Name != name {
		return 0, fabric.NoXattr
	}
	return copyValue(p, x[i].Value)
}

func copyValue(p, value []byte) (int, error) {
	if p != nil && len(p) < len(value) {
		return 0, fabric.Invalid
	}
	copy(p, value)
	return len(value), nil
}

// described leaves out the description of a content that has changed here.
func (s *Spoke) described(ino fabric.Ino, x []namespace.Xattr) []namespace.Xattr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.inodes[ino]; n != nil && n.file != nil && !n.file.idle() {
		return withoutDescription(x)
	}
	return x
}

// ListXattr implements fabric.FS.
func (v *view) ListXattr(ctx context.Context, ino fabric.Ino) ([]string, error) {
	ctx, cancel := v.reading(ctx)
	defer cancel()
	st, err := v.s.full(ctx, ino, false)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, x := range v.s.described(ino, st.Xattrs) {
		out = append(out, x.Name)
	}
	return out, nil
}

// SetXattr implements fabric.FS.
func (v *view) SetXattr(ctx context.Context, ino fabric.Ino, name string, value []byte, m fabric.XattrMode) error {
	if err := v.writes(ino); err != nil {
		return err
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	if name == fabric.ContentXattr { // it describes the content that is here now
		if err := v.s.sync(ctx, ino); err != nil {
			return err
		}
	}
	_, err := v.s.run(ctx, &namespace.SetXattr{Ino: ino, Name: strings.Clone(name), Value: slices.Clone(value), Mode: m, Who: v.who}, v.who.From)
	if err == nil {
		v.s.askXattrs(ino)
	}
	return err
}

// RemoveXattr implements fabric.FS.
func (v *view) RemoveXattr(ctx context.Context, ino fabric.Ino, name string) error {
	if err := v.writes(ino); err != nil {
		return err
	}
	ctx, cancel := v.bounded(ctx)
	defer cancel()
	_, err := v.s.run(ctx, &namespace.RemoveXattr{Ino: ino, Name: strings.Clone(name), Who: v.who}, v.who.From)
	if err == nil {
		v.s.askXattrs(ino)
	}
	return err
}

// askXattrs makes the next look at an inode's extended attributes ask the hub, after a change of our
// own: two at once may come back in either order.
func (s *Spoke) askXattrs(ino fabric.Ino) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.inodes[ino]; n != nil && n.known {
		n.state.Partial = true
	}
}
