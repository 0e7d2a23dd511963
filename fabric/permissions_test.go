package fabric

import "testing"

// Owners, groups and callers come from two IDs each, and root may own the limit.
func TestWithinGivesNobodyMore(t *testing.T) {
	var callers []Cred
	for uid := range uint32(3) {
		for _, groups := range [][]uint32{nil, {1}, {2}, {1, 2}} {
			callers = append(callers, Cred{UID: 1 + uid, GID: 9, Groups: groups})
		}
	}
	may := func(who Cred, p Permissions) bool {
		return who.May(&Attr{UID: p.UID, GID: p.GID, Mode: p.Mode}, PermRead) != 0
	}
	for modes := range uint16(64) {
		spread := func(bits uint16) uint16 { return bits&4<<6 | bits&2<<4 | bits&1<<2 }
		for ids := range uint32(6) {
			p, limit := Permissions{1, 1, spread(modes)}, Permissions{ids / 2, 1 + ids%2, spread(modes >> 3)}
			got := p.Within(limit)
			for _, who := range callers {
				if may(who, got) && !(may(who, p) && may(who, limit)) {
					t.Errorf("%+v within %+v is %o, which %+v can read", p, limit, got.Mode, who)
				}
			}
			if limit.UID == 1 && limit.GID == 1 && got.Mode != p.Mode&limit.Mode {
				t.Errorf("%+v within %+v is %o", p, limit, got.Mode)
			}
		}
	}
}

func TestOnlyALossOfReadingWithdraws(t *testing.T) {
	for _, c := range []struct {
		kind     Type
		from, to Permissions
		want     bool
	}{
		{TypeFile, Permissions{1, 1, 0o644}, Permissions{1, 1, 0o640}, true},
		{TypeFile, Permissions{1, 1, 0o777}, Permissions{1, 1, 0o444}, false},
		{TypeFile, Permissions{1, 1, 0o711}, Permissions{1, 1, 0o700}, true},
		{TypeFile, Permissions{1, 1, 0o644}, Permissions{2, 2, 0o644}, false},
		{TypeFile, Permissions{1, 1, 0o640}, Permissions{1, 2, 0o640}, true},
		{TypeFile, Permissions{0, 0, 0o600}, Permissions{1, 1, 0o600}, false},
		{TypeDir, Permissions{1, 1, 0o755}, Permissions{1, 1, 0o744}, true},
	} {
		if got := c.from.Withdraws(c.kind, c.to); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestAnOverwrittenFileGainsNoReader(t *testing.T) {
	for _, c := range [][3]uint16{{0o644, 0o600, 0o600}, {0o600, 0o644, 0o600}, {0o664, 0o755, 0o775}, {0o750, 0o644, 0o640}, {0o666, 0o640, 0o660}} {
		if got := (Permissions{1, 1, c[0]}).Overwritten(Permissions{1, 1, c[1]}); got.Mode != c[2] {
			t.Errorf("%o over %o gives %o, want %o", c[1], c[0], got.Mode, c[2])
		}
	}
}
