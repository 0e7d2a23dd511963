package web

import (
	"context"
	"net"
	"net/http"
	"testing"

	"github.com/spokefs/spokefs/protocols/fronttest"
)

func TestAChangeKnowsWhetherItsClientWaits(t *testing.T) {
	for _, path := range []string{"/dav/main/f", "/api/v1/files/main/f"} {
		s := fronttest.New(t)
		c := s.Dial(s.Serve(func(ctx context.Context, l net.Listener) error {
			return Serve(ctx, l, Config{Portals: s, Logins: s.Logins, Log: s.Log})
		}))
		r, err := http.NewRequest(http.MethodDelete, "http://localhost"+path, nil)
		s.Must(err)
		r.SetBasicAuth(fronttest.User, fronttest.Password)
		s.CheckWaiting(func() { r.Write(c) }, c, false)
	}
}

func TestAPanicStopsTheProcess(t *testing.T) {
	s := fronttest.New(t)
	addr := s.Serve(func(ctx context.Context, l net.Listener) error {
		return Serve(ctx, l, Config{Portals: s, Logins: s.Logins, Log: s.Log})
	})
	r, err := http.NewRequest(http.MethodDelete, "http://"+addr+"/dav/main/f", nil)
	s.Must(err)
	r.SetBasicAuth(fronttest.User, fronttest.Password)
	s.CheckPanic(func() { http.DefaultClient.Do(r) })
}
