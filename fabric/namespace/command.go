package namespace

import (
	"fmt"

	"github.com/spokefs/spokefs/fabric"
)

// AppendCommand encodes a command.
func AppendCommand(dst []byte, c *Command) []byte {
	return encode(dst, func(w *writer) {
		w.session(c.From.Session)
		w.uint(c.From.Epoch)
		w.uint(uint64(c.From.Slot))
		w.uint(uint64(c.From.Seq))
		w.int(int64(c.Wall))
		w.uint(uint64(len(c.Ops)))
		for _, o := range c.Ops {
			w.u8(uint8(o.opcode()))
			o.put(w)
		}
	})
}

// DecodeCommand decodes a command. It returns TooBig above MaxCommand bytes, and Invalid if p is malformed or has more
// than MaxOps ops. For an opcode that this program lacks, that error wraps an UnknownOpcode.
func DecodeCommand(p []byte) (Command, error) {
	if len(p) > MaxCommand {
		return Command{}, &fabric.Error{Op: "decode", Code: fabric.TooBig}
	}
	return decode(p, "command", func(r *reader) (c Command) {
		c.From = Origin{Session: r.session(), Epoch: r.uint(), Slot: r.u16(), Seq: r.u32()}
		c.Wall = fabric.Time(r.int())
		n := r.count(1)
		if n > MaxOps {
			r.fail()
			return c
		}
		for range n {
			o := r.emptyOp()
			if o == nil {
				return c
			}
			o.get(r)
			c.Ops = append(c.Ops, o)
		}
		return c
	})
}

// UnknownOpcode is the error for an op that this program cannot apply, although another release may.
type UnknownOpcode Opcode

// Error implements error.
func (c UnknownOpcode) Error() string { return fmt.Sprintf("unknown opcode %d", c) }

// emptyOp reads an opcode, and returns an op for its fields. It returns nil if the reader has failed.
func (r *reader) emptyOp() Op {
	code := Opcode(r.u8())
	if r.bad {
		return nil
	}
	o := newOp(code)
	if o == nil {
		r.fail()
		r.cause = UnknownOpcode(code)
	}
	return o
}
