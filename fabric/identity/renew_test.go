package identity

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func TestWhoMayRenew(t *testing.T) {
	ca := newCA(t)
	id, other := newIdentity(t, ca, "west", "n1"), newIdentity(t, ca, "east", "n1")
	_, csr, _ := NewKeyAndCSR()
	for name, c := range map[string]struct {
		id    *Identity
		late  time.Duration // after the certificate's end
		forge func(r *Renewal)
		want  fabric.Code
	}{
		"in time":              {id: id, late: -time.Hour},
		"at the last moment":   {id: id, late: time.Hour},
		"too late":             {id: id, late: time.Hour + 1, want: fabric.Denied},
		"of another authority": {id: newIdentity(t, newCA(t), "west", "n1"), want: fabric.Denied},
		"as another node":      {id: id, forge: func(r *Renewal) { r.Cert = other.Cert.Raw }, want: fabric.Denied},
		"for another key":      {id: id, forge: func(r *Renewal) { r.CSR = csr }, want: fabric.Denied},
	} {
		ca.Now = func() time.Time { return c.id.Cert.NotAfter.Add(c.late) }
		next, err := c.id.Renew(func(r Renewal) ([]byte, error) {
			if c.forge != nil {
				c.forge(&r)
			}
			p, err := ca.Applicant(r, time.Hour)
			if err != nil {
				return nil, err
			}
			return ca.Sign(r.CSR, p.Spoke, p.Node)
		})
		if fabric.CodeOf(err) != c.want {
			t.Errorf("%s: %v", name, err)
		}
		if half := ca.Now().Add(12 * time.Hour); err == nil && (next.Key.Equal(id.Key) || next.Due(half.Add(-1)) || !next.Due(half)) {
			t.Errorf("%s: the key is the old one, or the end is wrong: %v", name, next.Cert.NotAfter)
		}
	}
}
