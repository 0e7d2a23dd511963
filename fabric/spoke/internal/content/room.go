package content

import "context"

// room is the memory that one upload may use. It comes from Config.Sending, a batch at a time. An upload waits for more
// only when it holds none, so uploads take turns and cannot wait for each other.
type room struct {
	s       *Store
	shared  int64 // bytes of Config.Sending
	reserve int64 // bytes; not 0 while it has the Store's reserve
}

// reserveBlocks is the size of a Store's reserve. One upload at a time can use it when the share is used up, so that a
// namespace whose hub is away does not stop the others.
const reserveBlocks = 2

func (r *room) size() int64 { return r.shared + r.reserve }

// tryGrow adds n bytes if they are free and no other upload waits.
func (r *room) tryGrow(n int64) bool {
	if !r.s.cfg.Sending.TryTake(n + r.reserve) {
		return false
	}
	r.shared += n + r.reserve
	r.leaveReserve()
	return true
}

// await gives up all room, and waits for n bytes or the reserve. An upload that fits into the reserve tries that first.
func (r *room) await(ctx context.Context, n, reserve int64) error {
	r.leave()
	n = r.s.cfg.Sending.Fit(n)
	for waited := false; ctx.Err() == nil; waited = true {
		if (waited || n <= reserve) && r.s.reserveInUse.CompareAndSwap(false, true) {
			r.reserve = reserve
			return nil
		}
		if r.s.cfg.Crowded != nil {
			r.s.cfg.Crowded()
		}
		if r.s.cfg.Sending.TakeSoon(ctx, n) {
			r.shared = n
			return nil
		}
	}
	return context.Cause(ctx)
}

// shrink gives back up to n bytes.
func (r *room) shrink(n int64) {
	n = min(max(n, 0), r.shared)
	r.shared -= n
	r.s.cfg.Sending.Give(n)
}

func (r *room) leaveReserve() {
	if r.reserve > 0 {
		r.reserve = 0
		r.s.reserveInUse.Store(false)
	}
}

func (r *room) leave() {
	r.shrink(r.shared)
	r.leaveReserve()
}

// makeRoom waits until the upload may hold another block of n bytes, which is at off.
func (c *chunker) makeRoom(off, n int64) error {
	u := c.out
	turn := max(n, min(int64(c.s.cfg.UploadBatch), c.v.Size-off))
	for {
		if u.held()+int64(len(c.sealing))*c.blockSize()+n <= u.room.size() || u.room.tryGrow(turn) {
			return nil
		}
		flying := len(u.flying)
		if flying == 0 {
			break
		}
		if err := u.reap(func() bool { return len(u.flying) == flying }); err != nil {
			return err
		}
	}
	if err := c.collect(0); err != nil {
		return err
	}
	if err := u.sendInOrder(false); err != nil {
		return err
	}
	return u.room.await(u.ctx, turn, reserveBlocks*c.blockSize())
}
