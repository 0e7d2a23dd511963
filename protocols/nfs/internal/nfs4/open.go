package nfs4

import (
	"cmp"
	"context"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs/internal/state4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
	"github.com/spokefs/spokefs/protocols/nfs/internal/xdr"
)

// opening is an OPEN: its arguments, and what it has done so far.
type opening struct {
	share      state4.Share
	wish       uint32 // for a delegation
	owner      string
	claim      v4.OpenClaimType4
	name       string
	delegation state4.StateID // under which the client has opened the file by itself

	create, mayExist bool
	verifier         uint64
	set              fabric.SetAttr
	given            bitmap

	created bool
	dir     fabric.Change
	applied bitmap
}

func (o *opening) byName() bool  { return o.claim == v4.CLAIM_NULL || o.claim == v4.CLAIM_DELEGATE_CUR }
func (o *opening) reclaim() bool { return o.claim == v4.CLAIM_PREVIOUS }
func (o *opening) delegated() bool {
	return o.claim == v4.CLAIM_DELEGATE_CUR || o.claim == v4.CLAIM_DELEG_CUR_FH
}

// decodeShare decodes the two words of a share reservation. The first also carries the wish for a delegation.
func decodeShare(d *xdr.Decoder) (share state4.Share, wish uint32, err error) {
	const both = state4.Read | state4.Write
	access := d.Uint32()
	share = state4.Share{Access: state4.Access(access & 0xff), Deny: state4.Access(d.Uint32())}
	if share.Access == 0 || share.Access > both || share.Deny > both {
		err = fabric.Invalid
	}
	return share, access & v4.OPEN4_SHARE_ACCESS_WANT_DELEG_MASK, err
}

func (c *compound) decodeOpen(o *opening) (err error) {
	c.In.Uint32() // a sequence number of version 4.0
	o.share, o.wish, err = decodeShare(&c.In)
	o.owner = decodeOwner(&c.In)
	if o.create = c.In.Bool(); o.create {
		err = cmp.Or(err, c.decodeCreate(o))
	}
	switch o.claim = v4.OpenClaimType4(c.In.Uint32()); o.claim {
	case v4.CLAIM_NULL, v4.CLAIM_FH:
	case v4.CLAIM_PREVIOUS:
		c.In.Uint32() // the delegation that it had, which it does not get back
	case v4.CLAIM_DELEGATE_CUR, v4.CLAIM_DELEG_CUR_FH:
		o.delegation = decodeStateID(&c.In)
	case v4.CLAIM_DELEGATE_PREV, v4.CLAIM_DELEG_PREV_FH:
		return fabric.Unsupported
	default:
		return errBadXDR
	}
	if o.byName() {
		o.name = c.In.Text()
		err = cmp.Or(err, checkComponent(o.name))
	} else if o.create && !o.mayExist {
		return fabric.Invalid
	}
	return err
}

func (c *compound) decodeCreate(o *opening) (err error) {
	switch how := v4.Createmode4(c.In.Uint32()); how {
	case v4.UNCHECKED4, v4.GUARDED4:
		o.mayExist = how == v4.UNCHECKED4
	case v4.EXCLUSIVE4:
		o.verifier = vfs.DecodeCreateVerifier(&c.In)
		o.set = vfs.ExclusiveAttrs
		return nil
	case v4.EXCLUSIVE4_1:
		o.verifier = vfs.DecodeCreateVerifier(&c.In)
	default:
		return errBadXDR
	}
	o.set, o.given, err = c.newAttrs()
	return err
}

func (c *compound) open(ctx context.Context) error {
	var o opening
	err := c.decodeOpen(&o)
	if err := cmp.Or(c.needHandle(), err); err != nil {
		return err
	}
	t := c.s.state.lock()
	if err = c.client.CheckReclaim(o.reclaim()); err == nil && o.create {
		err = t.CheckRoom(c.client, state4.Open) // or the file would be made, and the open refused
	}
	c.s.state.unlock()
	if err != nil {
		return err
	}
	if o.create {
		if ctx, err = c.beginChange(ctx); err != nil {
			return err
		}
	}
	if o.byName() {
		if err := c.findOrCreate(ctx, &o); err != nil {
			return err
		}
	}
	id, err := c.openCurrent(ctx, &o)
	if o.byName() && fabric.CodeOf(err) == fabric.Stale { // it has just been removed, and STALE would be about the directory
		if !o.created || o.mayExist {
			return status(v4.NFS4ERR_DELAY)
		}
		return fabric.NotExist
	}
	if err != nil {
		return err
	}
	c.putState(id)
	encodeChangeInfo(&c.Out, &o.dir, o.created)
	c.Out.Uint32(v4.OPEN4_RESULT_LOCKTYPE_POSIX | v4.OPEN4_RESULT_MAY_NOTIFY_LOCK)
	encodeBitmap(&c.Out, o.applied)
	c.offerDelegation(ctx, &o)
	c.changed = true
	return nil
}

// findOrCreate moves from the current directory to the file that an OPEN names.
func (c *compound) findOrCreate(ctx context.Context, o *opening) error {
	if !o.create || o.mayExist {
		o.dir = c.current.Unchanged(ctx)
		if err := c.descend(ctx, o.name); !o.create || fabric.CodeOf(err) != fabric.NotExist {
			return err
		}
	}
	if c.current.root {
		return fabric.ReadOnly
	}
	dir := c.once()
	a, ch, err := dir.MakeInode(ctx, o.name, fabric.NodeSpec{Type: fabric.TypeFile, Verifier: o.verifier}, o.set)
	if o.mayExist && fabric.CodeOf(err) == fabric.Exist { // another caller has just made it
		if err = c.descend(ctx, o.name); fabric.CodeOf(err) == fabric.NotExist {
			return status(v4.NFS4ERR_DELAY)
		}
		return err
	}
	if err != nil {
		return err
	}
	c.changed = true
	o.created = true
	o.dir = ch
	o.applied = o.given
	return c.moveTo(a)
}

// needRegular returns an error unless a cursor is at a regular file.
func (c *compound) needRegular(ctx context.Context, at *cursor) error {
	switch a, err := c.attrOf(ctx, at); {
	case err != nil || a.Type == fabric.TypeFile:
		return err
	case a.Type == fabric.TypeDir:
		return fabric.IsDir
	case a.Type == fabric.TypeSymlink:
		return status(v4.NFS4ERR_SYMLINK)
	}
	return status(v4.NFS4ERR_WRONG_TYPE)
}

// openCurrent opens the current file, truncates it if asked to, and records the open.
func (c *compound) openCurrent(ctx context.Context, o *opening) (id state4.StateID, err error) {
	at := &c.current
	if o.reclaim() && o.share.Deny == 0 && !at.root { // a share reservation would bind others before it is checked
		return c.reclaimOpen(o)
	}
	if err := c.needRegular(ctx, at); err != nil {
		return id, err
	}
	if o.delegated() && o.share.Access == state4.Read {
		// A recall waits for this open, and opening the file would wait for the recall. Each READ is checked instead.
		return c.recordOpen(o, nil)
	}
	if at.attr.Nlink == 0 && o.claim == v4.CLAIM_FH { // the client must look the name up again
		return id, fabric.Stale
	}
	mode := openMode(o.share.Access)
	if o.created || o.reclaim() {
		mode |= fabric.OpenOwner
	}
	file, err := at.OpenFile(opener{ctx, c.client}, mode)
	if err != nil {
		return id, err
	}
	f := c.s.files.Adopt(c.callerKey(at), at.Portal, file)
	defer c.s.files.Put(f)
	if err := c.clearWayFor(ctx, o); err != nil {
		return id, err
	}
	if !o.created && o.set.Set&fabric.SetSize != 0 && o.set.Size == 0 {
		if at.Who.May(&at.attr, fabric.PermWrite) == 0 {
			return id, fabric.Denied
		}
		if err := c.applyAttrs(ctx, fabric.SetAttr{Set: fabric.SetSize}); err != nil {
			return id, err
		}
		o.applied = bitmapOf(v4.FATTR4_SIZE)
	} else if !o.created { // the open may have waited for another site's writes
		if at.attr, err = file.Stat(ctx); err != nil {
			return id, err
		}
	}
	return c.recordOpen(o, f)
}

// opener tells the prefetch cache which client opens a file. Linux uses one open owner for all processes of a user, so a
// whole client counts as one thread.
type opener struct {
	context.Context
	client *state4.Client
}

// Thread returns a number that no thread of this machine has.
func (o opener) Thread() uint32 { return 1<<31 | uint32(o.client.ID) }

func openMode(access state4.Access) (mode fabric.OpenMode) {
	if access&state4.Read != 0 {
		mode |= fabric.OpenRead
	}
	if access&state4.Write != 0 {
		mode |= fabric.OpenWrite
	}
	return mode
}

// clearWayFor checks the share reservations, and takes back the delegations that an open contradicts.
func (c *compound) clearWayFor(ctx context.Context, o *opening) error {
	file := c.current.file()
	var inTheWay []*state4.State
	t := c.s.state.lock()
	err := t.CheckOpen(c.client, file, o.owner, o.share)
	if err == nil && (o.share.Access&state4.Write != 0 || o.share.Deny&state4.Read != 0) {
		inTheWay = t.Delegations(file.FileID, c.client)
	}
	c.s.state.unlock()
	if len(inTheWay) > 0 {
		return c.s.lender.recall(ctx, inTheWay)
	}
	return err
}

// recordOpen enters an open into the table. It keeps f, which may be nil, for the uses that have no file yet.
func (c *compound) recordOpen(o *opening, f *vfs.OpenFile) (id state4.StateID, err error) {
	cs := c.s.state
	t := cs.lock()
	defer cs.unlock()
	if o.delegated() {
		if _, err := c.findLocked(&c.current, o.delegation, state4.Delegation); err != nil {
			return id, err
		}
	}
	s, err := t.Open(c.client, c.current.file(), o.owner, o.share)
	if err != nil {
		return id, err
	}
	for _, use := range uses {
		if key := (openUse{s, use}); f != nil && o.share.Access&use != 0 && cs.opens[key] == nil {
			cs.opens[key] = cs.files.Retain(f)
			delete(cs.reclaimed, key)
		}
	}
	return s.ID(), nil
}

func (c *compound) downgrade(context.Context) error {
	id, _ := decodeStateID(&c.In), c.In.Uint32()
	share, _, err := decodeShare(&c.In)
	if err := cmp.Or(c.needHandle(), err); err != nil {
		return err
	}
	t := c.s.state.lock()
	defer c.s.state.unlock()
	s, err := c.findLocked(&c.current, id, state4.Open)
	if err != nil {
		return err
	}
	if err := t.Downgrade(s, share); err != nil {
		return err
	}
	c.s.state.closeUnusedLocked(s)
	c.putState(s.ID())
	return nil
}

// close also frees the locks that were taken under the open.
func (c *compound) close(context.Context) error {
	c.In.Uint32() // a sequence number of version 4.0
	err := c.endState(decodeStateID(&c.In), state4.Open)
	c.putState(invalidState)
	return err
}
