package node

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

func TestANamespaceChoosesItsChunkSize(t *testing.T) {
	f, ctx := newFabric(t, 1, withAPI), t.Context()
	c := f.client(f.user("root", "admin", ""), f.hubs[0])
	for _, size := range []int64{-1, 8 << 10, 100_000, 2 << 20} {
		wantCode(t, fmt.Sprint("chunks of ", size), got(c.PutNamespaceWithChunkSize(ctx, "large", size)).err, fabric.Invalid)
	}
	for range 2 {
		equal(t, "chunk size", got(c.PutNamespaceWithChunkSize(ctx, "large", 1<<20)).must(t).ChunkSize, 1<<20)
	}
	wantCode(t, "another size for the same name", got(c.PutNamespaceWithChunkSize(ctx, "large", 64<<10)).err, fabric.Exist)
	got(c.PutPortal(ctx, api.Portal{Name: "large", Namespace: "large"})).must(t)

	content := make([]byte, 20<<20) // the zeros make chunks of the largest size
	rand.NewChaCha8([32]byte{}).Read(content[:11<<20])
	writer, reader := f.spoke("west", "large"), f.spoke("east", "large")
	noError(t, writer.socket.Write(ctx, "large", "/file", bytes.NewReader(content)))
	var read bytes.Buffer
	noError(t, reader.socket.Read(ctx, "large", "/file", &read))
	equal(t, "the file arrives whole", bytes.Equal(read.Bytes(), content), true)
	if stats := reader.spoke.Namespaces()["large"].Cache().Stats(); stats.Misses+stats.Warmed > 40 {
		t.Errorf("want about one fetched chunk per MiB: %+v", stats)
	}
	equal(t, "problems", len(got(f.hubs[0].socket.Fsck(ctx, admin.Fsck{})).must(t)), 0)
}
