package hub

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric/namespace"
)

// SetImportExcludes replaces the patterns of an import.
func (n *Namespace) SetImportExcludes(ctx context.Context, id namespace.ImportID, patterns []string) error {
	return n.administer(ctx, &namespace.SetExcludes{ID: id, Patterns: patterns})
}

// excludedPart returns the shortest beginning of a key that a pattern excludes, or "". A pattern with a '/' before its end
// matches paths from the top, and any other matches names at every depth. One that ends in '/' matches only directories.
func excludedPart(patterns []string, key string) string {
	end := 0
	for name := range strings.SplitAfterSeq(key, "/") {
		end += len(name)
		for _, pattern := range patterns {
			subject := name
			if strings.Contains(strings.TrimSuffix(pattern, "/"), "/") {
				subject = key[:end]
			}
			if !strings.HasSuffix(pattern, "/") {
				subject = strings.TrimSuffix(subject, "/")
			}
			if matches, _ := path.Match(strings.TrimPrefix(pattern, "/"), subject); matches && name != "" {
				return key[:end]
			}
		}
	}
	return ""
}

// listIncluded is listSource without the excluded keys.
func (n *Namespace) listIncluded(ctx context.Context, job namespace.Import) ([]namespace.ObjectChange, bool, error) {
	for {
		objects, more, err := n.listSource(ctx, &job)
		if err != nil || len(objects) == 0 {
			return nil, more, err
		}
		job.After = objects[len(objects)-1].Key
		objects = slices.DeleteFunc(objects, func(c namespace.ObjectChange) bool { return excludedPart(job.Exclude, c.Key) != "" })
		if len(objects) > 0 || !more {
			return objects, more, nil
		}
		if part := excludedPart(job.Exclude, job.After); job.OfDirectory() && strings.HasSuffix(part, "/") {
			job.After = part + strings.Repeat("\xff", namespace.MaxSourceKey) // after all that is below it
		}
	}
}
