package fabric

import "testing"

func TestNewMode(t *testing.T) {
	for _, c := range []struct{ umask, asked, want uint16 }{
		{0o002, 0o644, 0o664}, {0o002, 0o755, 0o775}, {0o007, 0o644, 0o660}, {0o000, 0o644, 0o666}, {0o022, 0o666, 0o644},
		{0o002, 0o600, 0o600}, {0o002, 0o444, 0o444}, {0o002, 0o640, 0o660}, {0o027, 0o2755, 0o2750},
	} {
		if got := (Policy{Umask: &c.umask}).NewMode(c.asked); got != c.want {
			t.Errorf("%04o under the umask %03o: got %04o, want %04o", c.asked, c.umask, got, c.want)
		}
		if got := (Policy{}).NewMode(c.asked); got != c.asked {
			t.Errorf("%04o without a umask: got %04o", c.asked, got)
		}
	}
}
