package planfs

import (
	"bytes"
	"compress/zlib"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
	"github.com/spokefs/spokefs/internal/golden"
)

const namedPlan = `{"job":"j","files":["a"]}`

// caller makes a call in the portal's root.
type caller struct {
	*fixture
	fs        fabric.FS
	Node, Key string
}

func greetingOf(n int) string { return fmt.Sprintf(".spokefs-call-%032x", n) }

func (f *fixture) call(who fabric.Cred, n int) *caller {
	f.Helper()
	c := &caller{fixture: f, fs: f.portal.As(who)}
	text, err := c.read(greetingOf(n))
	f.want(err, nil)
	f.want(json.Unmarshal([]byte(text), c), nil)
	return c
}

func (c *caller) read(name string) (string, error) {
	a, err := c.fs.Lookup(c.Context(), fabric.RootIno, name)
	if err != nil {
		return "", err
	}
	file, err := c.fs.Open(c.Context(), a.Ino, fabric.OpenRead)
	if err != nil {
		return "", err
	}
	text := make([]byte, a.Size)
	_, err = file.ReadAt(c.Context(), text, 0)
	return string(text), err
}

func (c *caller) step(step string) error {
	_, err := c.read(callPrefix + c.Key + "." + step)
	return err
}

// send sends the parts of a body backwards, and each twice.
func (c *caller) send(body []byte) {
	const size = 156
	for off := (len(body) - 1) / size * size; off >= 0; off -= size {
		part := fmt.Sprint(off, ".", base64.RawURLEncoding.EncodeToString(body[off:min(off+size, len(body))]))
		c.want(c.step(part), taken)
		c.want(c.step(part), taken)
	}
}

func (c *caller) wantAnswer(request, want string) {
	c.Helper()
	text, err := "", error(taken)
	for err == taken {
		began := time.Now()
		if text, err = c.read(callPrefix + c.Key + "." + request); time.Since(began) > answerWait {
			c.Fatalf("a lookup took %v", time.Since(began))
		}
	}
	if err != nil || !strings.Contains(text, want) {
		c.Fatalf("got %q, %v; want %q", text, err, want)
	}
}

func deflate(text string) []byte {
	var b bytes.Buffer
	w, _ := zlib.NewWriterLevel(&b, zlib.BestSpeed)
	w.Write([]byte(text))
	w.Close()
	return b.Bytes()
}

func TestCallGolden(t *testing.T) {
	run(t, func(f *fixture) {
		c := f.call(alice, 1)
		var out strings.Builder
		show := func(name string) {
			text, err := c.read(strings.Replace(name, "KEY", c.Key, 1))
			fmt.Fprintf(&out, "%s -> %v, %s\n", name, err, strings.NewReplacer(c.Key, "KEY", c.Node, "NODE", "\n", "").Replace(text))
		}
		show(greetingOf(1))
		show(".spokefs-KEY.0.")
		show(".spokefs-KEY.0.eJyrVsrKT1KyUspS0lFK")
		show(".spokefs-KEY.15.y8xJLVayilZKVIqtBQBgqAd6")
		show(".spokefs-KEY.plan")
		time.Sleep(time.Minute)
		show(".spokefs-KEY.plan")
		f.wantSubmitted("j@1000")
		golden.Format(t, "testdata/call-v1.golden", []byte(out.String()))
	})
}

func TestOriginGolden(t *testing.T) {
	run(t, func(f *fixture) {
		c := &caller{fixture: f, fs: f.portal.As(alice)}
		text, err := c.read(fmt.Sprintf(".spokefs-origin-%032x", 1))
		f.want(err, nil)
		text = strings.Replace(text, fmt.Sprintf(`"namespace":"%016x"`, f.portal.ID()), `"namespace":"ID"`, 1)
		golden.Format(t, "testdata/origin-v1.golden", []byte(text))
	})
}

func TestACallSubmitsOnce(t *testing.T) {
	run(t, func(f *fixture) {
		var names []string
		for i := range 50_000 {
			names = append(names, fmt.Sprintf(`"%x"`, i*2654435761))
		}
		body := deflate(`{"job":"j","files":[` + strings.Join(names, ",") + `]}`)
		c := f.call(aliceNFS, 1)
		if again := f.call(aliceNFS, 1); again.Key != c.Key {
			t.Error("a repeated lookup has begun another call")
		}
		c.send(body)
		c.wantAnswer(plan.AskPlan, `"files":50000`)
		c.send(body[:200])
		c.wantAnswer(plan.AskPlan, `"files":50000`)
		f.want(c.step(plan.AskJobs), fabric.Invalid)
		f.wantSubmitted("j@1000")
		f.call(alice, 2).wantAnswer(plan.AskJobs, `"result":"1000 in 1"`)
	})
}

func TestACallBelongsToItsUserAndPortal(t *testing.T) {
	run(t, func(f *fixture) {
		c := f.call(alice, 1)
		c.send(deflate(namedPlan))
		for _, fs := range []fabric.FS{f.portal.As(bob), f.portal.As(fabric.Root()), f.other.As(alice)} {
			stranger := &caller{fixture: f, fs: fs, Key: c.Key}
			f.want(stranger.step("0.AAAA"), fabric.NotExist)
			f.want(stranger.step(plan.AskPlan), fabric.NotExist)
		}
		if f.call(bob, 1).Key == c.Key {
			t.Error("two users share a call")
		}
		greeting, err := c.fs.Lookup(t.Context(), fabric.RootIno, greetingOf(1))
		f.want(err, nil)
		for _, ino := range []fabric.Ino{greeting.Ino, greeting.Ino + 1} {
			_, err = f.portal.As(bob).Open(t.Context(), ino, fabric.OpenRead)
			f.want(err, fabric.Denied)
			_, err = f.other.As(alice).Open(t.Context(), ino, fabric.OpenRead)
			f.want(err, fabric.Stale)
			_, err = c.fs.Open(t.Context(), ino, fabric.OpenWrite)
			f.want(err, fabric.Denied)
			_, err = c.fs.SetAttr(t.Context(), ino, fabric.SetAttr{Set: fabric.SetSize})
			f.want(err, fabric.Denied)
			f.want(c.fs.Sync(t.Context(), ino), nil)
		}
		for e := range c.fs.ReadDir(t.Context(), plansIno, fabric.Pos{}) {
			t.Errorf("the call is listed as %q", e.Name)
		}
		f.wantSubmitted()
		c.wantAnswer(plan.AskPlan, `"job":"j"`)
	})
}

func TestACallHidesNoFileAndNeedsTheRightToSearch(t *testing.T) {
	run(t, func(f *fixture) {
		for _, name := range []string{greetingOf(1), ".spokefs-KEY.0.AAAA", ".spokefs-parked"} {
			stored, _, err := f.real.As(alice).Make(t.Context(), fabric.RootIno, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700})
			f.want(err, nil)
			if a, err := f.portal.As(alice).Lookup(t.Context(), fabric.RootIno, name); a.Ino != stored.Ino {
				t.Errorf("%s is hidden: %v", name, err)
			}
			_, err = f.portal.As(bob).Lookup(t.Context(), stored.Ino, greetingOf(2))
			f.want(err, fabric.Denied)
		}
	})
}

func TestBadCalls(t *testing.T) {
	run(t, func(f *fixture) {
		c := f.call(alice, 0)
		for _, step := range []string{"", "0", "x.AAAA", "-1.AAAA", "0.A", "0.A+AA", "99999999999.AAAA", "node"} {
			f.want(c.step(step), fabric.Invalid)
		}
		f.want(c.step(fmt.Sprint(plan.MaxBytes, ".AAAA")), fabric.TooBig)
		f.want(c.step(plan.AskPlan), fabric.TooBig)
		damaged := deflate(namedPlan)
		damaged[len(damaged)-1]++
		for i, bad := range []struct {
			body []byte
			want string
		}{
			{nil, "zlib"},
			{[]byte(namedPlan), "zlib"},
			{damaged, "checksum"},
			{deflate(validPlan), "job must be"},
			{deflate(`{"job":"j","portal":"other","files":["a"]}`), "names portal"},
			{deflate(`{"job":"j","root":"..","files":["a"]}`), "not a path inside"},
			{deflate(strings.Repeat(" ", plan.MaxBytes+1)), "exceeds 128 MiB"},
		} {
			c := f.call(alice, i+1)
			if bad.body != nil {
				c.send(bad.body)
			}
			c.wantAnswer(plan.AskPlan, bad.want)
		}
		f.wantSubmitted()
	})
}

func TestIdleCallsMakeRoomAndExpire(t *testing.T) {
	run(t, func(f *fixture) {
		begun, idle, others := f.call(alice, 0), f.call(alice, 1), f.call(bob, 0)
		begun.send(deflate(namedPlan))
		var last *caller
		for i := range maxDrafts / 2 {
			last = f.call(alice, 2+i)
		}
		f.want(idle.step("0."), fabric.NotExist)
		begun.wantAnswer(plan.AskPlan, `"job":"j"`)
		for range 3 {
			time.Sleep(draftLifetime / 2)
			f.want(others.step("0."), taken)
		}
		f.want(last.step("0."), fabric.NotExist)
	})
}
