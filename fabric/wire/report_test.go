package wire

import (
	"reflect"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

func TestReportsArriveWholeOrGiveNoSize(t *testing.T) {
	report := &rights.Report{Base: 300, Attr: fabric.Attr{Ino: 7, Type: fabric.TypeFile, Size: 1 << 40, Mtime: 5, Iver: 302}}
	grant := rights.Grant{Ino: 7, Report: report}
	ack := rights.Ack{Ino: 7, Seq: 1, Kept: rights.W, Report: report}
	g := putGrant(grant)
	a := putAck(ack)
	if !reflect.DeepEqual(getGrant(g), grant) || !reflect.DeepEqual(getAck(a), ack) {
		t.Errorf("got %+v and %+v", getGrant(g), getAck(a))
	}
	for n := len(g.Report) - 1; n > 0; n-- {
		g.Report = g.Report[:n]
		a.Report = a.Report[:n]
		if !getGrant(g).Held || getAck(a) != (rights.Ack{}) {
			t.Errorf("cut to %d bytes: got %+v and %+v", n, getGrant(g), getAck(a))
		}
	}
}
