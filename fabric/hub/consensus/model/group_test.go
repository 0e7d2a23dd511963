package model_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/hub/logtest"
)

func TestGroupLog(t *testing.T) {
	logtest.Run(t, func(_ *testing.T, apply logtest.Apply) logtest.System {
		g := model.NewGroup(model.GroupConfig{}, func(node int) model.Apply {
			if node == 0 {
				return model.Apply(apply)
			}
			return func(uint64, []byte) []byte { return nil }
		})
		return logtest.System{Log: g.Node(0), Disturb: func() { g.Elect(1); g.Elect(0) }}
	})
}

// TestGroupOldLeader: a leader that is cut off believes, and commits nothing; who proposed to it hears
// Unknown, and all replicas end with one history.
func TestGroupOldLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		history := make([][]string, 3)
		g := model.NewGroup(model.GroupConfig{Seed: 1,
			Commit: func(entry []byte) time.Duration { return time.Duration(len(entry)+1) * time.Millisecond },
			Lag:    func(node int, _ []byte) time.Duration { return time.Duration(node+1) * time.Millisecond },
		}, func(node int) model.Apply {
			return func(_ uint64, cmd []byte) []byte {
				history[node] = append(history[node], string(cmd))
				return cmd
			}
		})
		if res, err := g.Node(0).Propose(t.Context(), []byte("a")); err != nil || string(res) != "a" {
			t.Fatal(res, err)
		}
		var mu sync.Mutex // guards errs while somebody proposes
		var errs []error
		var old []string
		g.Cut(0, true)
		for i := range 4 {
			old = append(old, fmt.Sprint("old", i))
			go func() {
				_, err := g.Node(0).Propose(context.Background(), []byte(old[i]))
				mu.Lock()
				defer mu.Unlock()
				errs = append(errs, err)
			}()
			synctest.Wait()
		}
		time.Sleep(time.Second)
		synctest.Wait()
		g.Elect(1)
		if _, ours, _ := g.Node(0).Leading(); !ours || len(errs) != 0 {
			t.Error("a leader that is cut off knows of the next one:", errs)
		}
		if _, err := g.Node(1).Propose(t.Context(), []byte("new")); err != nil {
			t.Error(err)
		}
		_, _, changed := g.Node(0).Leading()
		g.Cut(0, false)
		<-changed
		_, _, changed = g.Node(1).Leading()
		g.Elect(2)
		<-changed
		time.Sleep(time.Second)
		synctest.Wait()
		for _, err := range errs {
			if !errors.Is(err, fabric.Unknown) {
				t.Error(err)
			}
		}
		if len(errs) != len(old) || !slices.Equal(history[0], history[1]) || !slices.Equal(history[0], history[2]) {
			t.Errorf("%d answers; histories %q", len(errs), history)
		}
		if h := history[1]; h[0] != "a" || h[len(h)-1] != "new" || !slices.Equal(h[1:len(h)-1], old[:len(h)-2]) {
			t.Errorf("history %q is not the first part of what was under way, then the new", h)
		}
	})
}
