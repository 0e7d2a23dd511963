package admin_test

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/spokefs/spokefs/e2e/examplehub"
	"github.com/spokefs/spokefs/fabric/admin"
)

// This writes a file and reads it back, without a mount.
func Example() {
	hub := examplehub.Start() // your own node has admin.sock in its data directory
	defer hub.Stop()

	ctx := context.Background()
	client := admin.Dial(hub.Socket)
	if err := client.Write(ctx, "main", "/greeting", strings.NewReader("hello")); err != nil {
		log.Fatal(err)
	}
	if err := client.Read(ctx, "main", "/greeting", os.Stdout); err != nil {
		log.Fatal(err)
	}
	// Output: hello
}
