package api_test

import (
	"context"
	"fmt"
	"log"

	"github.com/spokefs/spokefs/e2e/examplehub"
	"github.com/spokefs/spokefs/fabric/api"
)

// This takes a snapshot of a namespace, and lists its snapshots.
func Example() {
	hub := examplehub.Start() // for your own hub, 'spokefs token create' makes a token
	defer hub.Stop()

	ctx := context.Background()
	client, err := api.New(api.Config{URLs: []string{hub.URL}, Token: hub.Token, Fingerprint: hub.Fingerprint})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := client.PutSnapshot(ctx, "main", "v1", api.SnapshotRequest{}); err != nil {
		log.Fatal(err)
	}
	snapshots, err := client.Snapshots(ctx, "main")
	if err != nil {
		log.Fatal(err)
	}
	for _, s := range snapshots {
		fmt.Println(s.Name)
	}
	// Output: v1
}
