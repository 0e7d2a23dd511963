// Package slurm pins the paths that a Slurm job names for as long as it runs, and reports to the job's user how the
// cache has served it. It runs as root, from a compute node's prolog and epilog. Whatever touches a path that the
// user chose runs in a process of that user.
package slurm

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// Job is a job as Slurm describes it to a prolog or an epilog. Its user has chosen WorkDir and Comment.
type Job struct {
	ID       uint32
	Restarts uint32
	Node     string
	User     string
	UID, GID uint32
	WorkDir  string
	Comment  string
}

// JobFromEnv reads the variables that slurmd sets.
func JobFromEnv(getenv func(string) string) (Job, error) {
	j := Job{Node: getenv("SLURMD_NODENAME"), User: getenv("SLURM_JOB_USER"),
		WorkDir: getenv("SLURM_JOB_WORK_DIR"), Comment: getenv("SLURM_JOB_COMMENT")}
	for _, v := range []struct {
		name     string
		to       *uint32
		optional bool
	}{
		{"SLURM_JOB_ID", &j.ID, false}, {"SLURM_JOB_UID", &j.UID, false},
		{"SLURM_JOB_GID", &j.GID, false}, {"SLURM_JOB_RESTART_COUNT", &j.Restarts, true},
	} {
		text := getenv(v.name)
		n, err := strconv.ParseUint(text, 10, 32)
		if err != nil && (text != "" || !v.optional) {
			return j, fmt.Errorf("%s must be a number, got %q; this command is for Slurm's Prolog and Epilog", v.name, text)
		}
		*v.to = uint32(n)
	}
	if j.Node == "" || strings.Contains(j.Node, "/") {
		return j, fmt.Errorf("SLURMD_NODENAME must name a node, got %q; use this command in Prolog and Epilog, not at the controller",
			j.Node)
	}
	return j, nil
}

// Limits of a job's request.
const (
	maxComment = 4096 // bytes
	maxPaths   = 16
)

const keyword = "spokefs="

// request matches a word of a comment that starts with the keyword.
var request = regexp.MustCompile(`(?:^|[\s;,])` + keyword + `("[^"]*"|[^\s;]*)`)

// asks reports whether the job's comment is meant for spokefs.
func (j Job) asks() bool { return request.MatchString(j.Comment) }

// paths returns the absolute paths that the comment names, each once. They are not cleaned, because what ".." means
// depends on symbolic links.
func (j Job) paths() (paths []string, err error) {
	if len(j.Comment) > maxComment {
		return nil, fmt.Errorf("the comment has %d bytes, and at most %d are read", len(j.Comment), maxComment)
	}
	seen := map[string]bool{"": true}
	for _, match := range request.FindAllStringSubmatch(j.Comment, -1) {
		names := strings.Split(match[1], ",")
		if quoted, ok := strings.CutPrefix(match[1], `"`); ok {
			if quoted, ok = strings.CutSuffix(quoted, `"`); !ok {
				return nil, fmt.Errorf("the closing quote is missing in %s%s", keyword, match[1])
			}
			names = []string{quoted}
		}
		for _, name := range names {
			if name != "" && !filepath.IsAbs(name) {
				name = j.WorkDir + "/" + name
			}
			if !seen[name] {
				seen[name], paths = true, append(paths, name)
			}
		}
	}
	if len(paths) > maxPaths {
		return nil, fmt.Errorf("the comment names %d paths, and a job may name %d", len(paths), maxPaths)
	}
	return paths, nil
}

// reportFile is where the job's user finds the report of this node.
func (j Job) reportFile() string {
	name := fmt.Sprintf("spokefs-%d-%s", j.ID, j.Node)
	if j.Restarts > 0 {
		name += fmt.Sprint("-restart", j.Restarts)
	}
	return j.WorkDir + "/" + name + ".txt"
}
