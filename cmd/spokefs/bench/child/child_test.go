package child

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"strings"
	"testing"
)

func script(t *testing.T, text string) Spec {
	return Spec{Name: "node", Args: []string{"sh", "-c", text}, Log: filepath.Join(t.TempDir(), "log")}
}

func TestANodeGivesItsEndpointsAndEndsWithItsChildren(t *testing.T) {
	spec := script(t, "sleep 3600 & echo nfs here; echo ready; echo s3 late; wait")
	spec.Group = true
	p, endpoints, err := StartNode(t.Context(), spec)
	if err != nil {
		t.Fatal(err)
	}
	p.Kill() // it would wait for a child that still had the pipe
	if !maps.Equal(endpoints, map[string]string{"nfs": "here"}) || p.Running() || p.Wait() == nil {
		t.Errorf("endpoints %v, running %v, status %v", endpoints, p.Running(), p.Wait())
	}
}

func TestAFailedStartShowsTheStatusAndTheLog(t *testing.T) {
	_, _, err := StartNode(t.Context(), script(t, "echo no disk >&2; exit 3"))
	if err == nil || !strings.Contains(err.Error(), "exit status 3") || !strings.Contains(err.Error(), "node: no disk") {
		t.Errorf("got %v", err)
	}
}

func TestAStartEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := StartNode(ctx, script(t, "exec sleep 3600")); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
