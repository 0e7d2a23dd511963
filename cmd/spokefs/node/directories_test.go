package node

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestDirectoryTotalsAndCachedShares(t *testing.T) {
	testenv.Long(t)
	f := newFabric(t, 1, withAPI)
	hub, ctx := f.hubs[0], t.Context()
	f.namespace("data")
	noError(t, hub.socket.SetPortal(ctx, system.Portal{Name: "data", Namespace: "data", Path: "/", Prefetch: "off"}))
	west := f.spoke("west", "data")
	f.spoke("east", "data")
	token := f.user("ops", "operator:data", "")
	c := f.client(token, hub)
	put := func(path string, size int) {
		content := make([]byte, size)
		rand.Read(content)
		noError(t, hub.socket.Write(ctx, "data", path, bytes.NewReader(content)))
	}
	noError(t, hub.socket.MakeDir(ctx, "data", "/set/many"))
	noError(t, hub.socket.MakeDir(ctx, "data", "/set/one/deep"))
	const files, small, large = 300, 20_000, 2_000_000 // more files than one page of the count
	for i := range files {
		put(fmt.Sprintf("/set/many/%03d", i), small)
	}
	put("/set/one/deep/large", large)
	put("/outside", large)
	awaitTotal := func(portal, path string, want api.Total) {
		t.Helper()
		harness.Eventually(t, "the total of "+path, func() error {
			total, err := c.Total(ctx, portal, path)
			if want.Counted = total.Counted; err != nil || total != want || total.Counted.IsZero() {
				return fmt.Errorf("got %+v, %v", total, err)
			}
			return nil
		})
	}
	awaitTotal("data", "/set", api.Total{Bytes: files*small + large, Files: files + 1, Directories: 3})

	t.Run("a listing has the totals of its directories", func(t *testing.T) {
		all := got(c.Entries(ctx, "data", "/set")).must(t)
		if len(all) != 2 || all[0].Total.Files != files || all[1].Total.Bytes != large {
			t.Errorf("got %+v", all)
		}
	})

	t.Run("pages", func(t *testing.T) {
		var names []string
		for after := ""; ; {
			var page api.Page[api.Entry]
			_, answer, _ := f.raw(hub).do(token, "GET /api/v1/portals/data/entries?path=/set/many&from=2945&limit=2&after="+after)
			noError(t, json.Unmarshal([]byte(answer), &page))
			names = append(names, "|")
			for _, e := range page.Items {
				names = append(names, e.Name)
			}
			if after = page.Next; after == "" {
				break
			}
		}
		if text := strings.Join(names, " "); text != "| 295 296 | 297 298 | 299" {
			t.Errorf("got %s", text)
		}
	})

	t.Run("each site's share", func(t *testing.T) {
		for i := 0; i < files; i += 2 { // a pattern that evenly spaced samples could get wrong
			noError(t, west.socket.Read(ctx, "data", fmt.Sprintf("/set/many/%03d", i), new(bytes.Buffer)))
		}
		got(west.socket.Warm(ctx, admin.WarmRequest{Portal: "data", Path: "/set/one", Pin: true})).must(t)
		harness.Eventually(t, "the shares", func() error {
			cached, err := c.Cached(ctx, "data", "/set")
			if err != nil || len(cached.Sites) != 3 || cached.Samples != admin.SampleSize {
				return fmt.Errorf("got %+v, %v", cached, err)
			}
			east, west := cached.Sites[1], cached.Sites[2]
			if east != (api.SiteCached{Spoke: "east", Nodes: 1}) || math.Abs(west.Cached-5.0/8) > 0.06 || math.Abs(west.Pinned-2.0/8) > 0.01 {
				return fmt.Errorf("got %+v", cached)
			}
			return nil
		})
	})

	t.Run("a portal shows only its subtree", func(t *testing.T) {
		noError(t, hub.socket.SetPortal(ctx, system.Portal{Name: "one", Namespace: "data", Path: "/set/one"}))
		awaitTotal("one", "/../..", api.Total{Bytes: large, Files: 1, Directories: 1})
	})

	t.Run("totals follow changes", func(t *testing.T) {
		noError(t, hub.socket.RemoveTree(ctx, admin.TreeRemoval{Portal: "data", Path: "/set/one/deep"}))
		awaitTotal("data", "/", api.Total{Bytes: files*small + large, Files: files + 1, Directories: 3})
	})
}
