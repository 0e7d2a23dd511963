package trainbench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
	"github.com/spokefs/spokefs/fabric/spoke/hints/planfs"
)

// SubmitFunc announces the order in which a job will read files below root.
type SubmitFunc func(ctx context.Context, job, root string, files []string) error

// submitByFile writes plans into the spokefs mount that holds dir, as the Python wrapper does.
func submitByFile(dir string) SubmitFunc {
	return func(_ context.Context, job, root string, files []string) error {
		mount, err := filepath.Abs(dir)
		if err != nil {
			return err
		}
		for !exists(filepath.Join(mount, planfs.DirName, "plans")) {
			if mount == "/" {
				return fmt.Errorf("%s is not on a spokefs mount that accepts plans", dir)
			}
			mount, root = filepath.Dir(mount), filepath.Join(filepath.Base(mount), root)
		}
		doc, err := json.Marshal(plan.Document{Job: job, Root: root, Files: files})
		if err != nil {
			return err
		}
		name := filepath.Join(mount, planfs.DirName, "plans", job)
		if err = os.WriteFile(name, doc, 0o600); err != nil {
			result, _ := os.ReadFile(filepath.Join(mount, planfs.DirName, "results", job))
			err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(result))
		}
		return errors.Join(err, os.Remove(name))
	}
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// submitByAPI posts plans to a node's socket.
func submitByAPI(node *admin.Client, portal string) SubmitFunc {
	return func(ctx context.Context, job, root string, files []string) error {
		doc, err := json.Marshal(plan.Document{Job: job, Portal: portal, Root: root, Files: files})
		if err == nil {
			_, err = node.SubmitPlan(ctx, bytes.NewReader(doc))
		}
		return err
	}
}
