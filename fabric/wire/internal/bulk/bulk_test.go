package bulk

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/internal/golden"
)

var testConfig = Config{Window: 64 << 10, MaxMessage: 1 << 20, Keepalive: 10 * time.Second}

// plain stands where TLS would. The tests of fabric/wire use real TLS.
type plain struct {
	net.Conn
	sink io.Writer
}

func (p *plain) NetConn() net.Conn           { return p.Conn }
func (p *plain) Divert(w io.Writer)          { p.sink = w }
func (p *plain) Write(b []byte) (int, error) { return p.sink.Write(b) }

// listen serves one end of a pipe, and returns the other end and the server's result.
func listen(t *testing.T, handle func(*Stream, []byte)) (net.Conn, <-chan error) {
	near, far := net.Pipe()
	ended := make(chan error, 1)
	go func() {
		end := &plain{Conn: far}
		ended <- Serve(t.Context(), testConfig, end, end, handle)
	}()
	return near, ended
}

func connect(t *testing.T, conn net.Conn) *Conn {
	end := &plain{Conn: conn}
	c := Client(t.Context(), testConfig, end, end)
	synctest.Wait() // for the windows
	return c
}

func dial(t *testing.T, handle func(*Stream, []byte)) *Conn {
	conn, _ := listen(t, handle)
	return connect(t, conn)
}

func openStream(ctx context.Context, t *testing.T, c *Conn, request string) *Stream {
	t.Helper()
	s, err := c.Open(ctx, []byte(request))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func expect(t *testing.T, s *Stream, kind Kind, want string) {
	t.Helper()
	if m, err := s.Receive(); err != nil || m.Kind != kind || string(*m.Buf) != want {
		t.Errorf("got kind %c and %v, want kind %c with %d bytes", m.Kind, err, kind, len(want))
	}
}

// echo sends back each message, and ends with the request.
func echo(s *Stream, request []byte) {
	defer s.Finish(request)
	for {
		m, err := s.Receive()
		if err != nil || m.Kind == End || s.Send(Data, nil, *m.Buf) != nil {
			return
		}
	}
}

func TestStreamsKeepTheirMessagesApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(t, echo)
		var streams sync.WaitGroup
		for i := range MaxStreams + 20 {
			streams.Go(func() {
				name := string(rune('a' + i))
				s := openStream(t.Context(), t, c, name)
				for _, n := range []int{0, 1, 300 * i, 20_000} {
					data := bytes.Repeat([]byte{byte(i)}, n)
					s.Send(Data, []byte(name), data)
					expect(t, s, Data, name+string(data))
				}
				s.Send(End, nil, nil)
				expect(t, s, End, name)
				if err := s.Send(Data, nil, nil); err != io.EOF {
					t.Errorf("a message after the end: %v", err)
				}
			})
		}
		streams.Wait()
	})
}

func TestAStreamThatIsNotReadHoldsOneWindowAndStopsNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := 0
		c := dial(t, func(s *Stream, request []byte) {
			for ; string(request) == "flood" && sent < 1000 && s.Send(Data, nil, make([]byte, 1024-messageCost)) == nil; sent++ {
			}
			s.Finish(request)
		})
		flood := openStream(t.Context(), t, c, "flood")
		time.Sleep(time.Hour)
		if synctest.Wait(); sent != 64 {
			t.Errorf("%d KiB were sent into a window of 64", sent)
		}
		expect(t, openStream(t.Context(), t, c, "other"), End, "other")
		for range 1000 {
			expect(t, flood, Data, string(make([]byte, 1024-messageCost)))
		}
		expect(t, flood, End, "flood")
	})
}

func TestCancellingEndsTheHandlerAndFreesTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(t, echo)
		for range 3 * MaxStreams {
			ctx, cancel := context.WithCancel(t.Context())
			s := openStream(ctx, t, c, "")
			cancel()
			if _, err := s.Receive(); !errors.Is(err, context.Canceled) {
				t.Fatal(err)
			}
		}
		if synctest.Wait(); c.Err() != nil || len(c.slots) > 0 {
			t.Errorf("%d streams are left: %v", len(c.slots), c.Err())
		}
	})
}

func TestAFrozenPeerNeitherHoldsACancelledSenderNorKeepsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, _ := net.Pipe()
		c, began := connect(t, near), time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		s, sent := openStream(ctx, t, c, ""), 0
		for s.Send(Data, nil, make([]byte, 100_000)) == nil {
			sent++
		}
		if sent > 3 || time.Since(began) != time.Second {
			t.Errorf("%d messages were taken, and the sender waited for %v", sent, time.Since(began))
		}
		if _, err := openStream(t.Context(), t, c, "").Receive(); err != errSilent || time.Since(began) != 2*testConfig.Keepalive {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestARetiredConnectionEndsAfterItsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, ended := listen(t, echo)
		c := connect(t, conn)
		s := openStream(t.Context(), t, c, "last")
		c.Retire()
		if _, err := c.Open(t.Context(), nil); err != ErrRetired {
			t.Errorf("a new stream: %v", err)
		}
		s.Send(End, nil, nil)
		<-ended
		expect(t, s, End, "last")
	})
}

func frameOf(kind Kind, stream uint32, payload []byte) []byte {
	return append(appendHead(nil, kind, stream, len(payload)), payload...)
}

// stuck receives nothing.
func stuck(s *Stream, _ []byte) {
	<-s.Context().Done()
	s.Finish(nil)
}

// feed returns why a server ends that is sent some bytes, after which its client leaves.
func feed(t *testing.T, input []byte, handle func(*Stream, []byte)) error {
	conn, ended := listen(t, handle)
	go io.Copy(io.Discard, conn)
	conn.Write(input)
	synctest.Wait()
	conn.Close()
	return <-ended
}

func TestAClientThatBreaksTheProtocolLosesItsConnection(t *testing.T) {
	var tooMany []byte
	for i := range uint32(MaxStreams + 1) {
		tooMany = append(tooMany, frameOf(open, i, nil)...)
	}
	first := func(rest []byte) []byte { return append(frameOf(open, 1, nil), rest...) }
	for name, input := range map[string][]byte{
		"unknown kind":      frameOf('?', 1, nil),
		"long message":      appendHead(nil, Data, 1, testConfig.MaxMessage+1),
		"long request":      appendHead(nil, open, 1, maxOpen+1),
		"short credit":      first(frameOf(credit, 1, nil)),
		"no window":         frameOf(ping, 0, number(0)),
		"a stream twice":    first(frameOf(open, 1, nil)),
		"headers":           first(frameOf(Headers, 1, nil)),
		"too many streams":  tooMany,
		"beyond the window": first(bytes.Repeat(frameOf(Data, 1, make([]byte, 1<<20)), firstWindow>>20+1)),
	} {
		synctest.Test(t, func(t *testing.T) {
			if err := feed(t, input, stuck); !errors.Is(err, ErrMalformed) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// recording keeps what a connection writes.
type recording struct {
	net.Conn
	bytes.Buffer
}

func (r *recording) Read(p []byte) (int, error) { return r.Conn.Read(p) }

func (r *recording) Write(p []byte) (int, error) {
	r.Buffer.Write(p)
	return r.Conn.Write(p)
}

func TestGoldenFrames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := listen(t, echo)
		sent := &recording{Conn: conn}
		c := connect(t, sent)
		s := openStream(t.Context(), t, c, "request")
		s.Send(Data, []byte("head"), []byte("data"))
		s.Send(End, nil, nil)
		ctx, cancel := context.WithCancel(t.Context())
		openStream(ctx, t, c, "")
		cancel()
		synctest.Wait()
		golden.Format(t, "testdata/frames-v1.golden", sent.Bytes())
	})
}

// Whatever arrives, both ends stop with their connection.
func FuzzFrames(f *testing.F) {
	f.Add(bytes.Join([][]byte{
		frameOf(ping, 0, number(100)), frameOf(open, 1, []byte("request")), frameOf(Data, 1, []byte("data")),
		frameOf(credit, 1, number(70)), frameOf(End, 1, nil), frameOf(cancel, 1, nil),
	}, nil))
	f.Add(append(frameOf(Headers, 1, nil), append(frameOf(End, 1, nil), frameOf(End, 1, nil)...)...))
	f.Fuzz(func(t *testing.T, input []byte) {
		synctest.Test(t, func(t *testing.T) {
			if feed(t, input, echo) == nil {
				t.Error("the server has ended without a reason")
			}
			near, far := net.Pipe()
			go io.Copy(io.Discard, far)
			s := openStream(t.Context(), t, connect(t, near), "")
			far.Write(input)
			far.Close()
			delivered := 0
			for m, err := s.Receive(); err == nil; m, err = s.Receive() {
				delivered += headLen + len(*m.Buf)
			}
			if delivered > len(input) {
				t.Errorf("%d bytes were delivered of %d", delivered, len(input))
			}
		})
	})
}
