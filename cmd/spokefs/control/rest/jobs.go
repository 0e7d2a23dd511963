package rest

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
)

// JobsPath is where a hub node shows its jobs to the others.
const JobsPath = "/internal/jobs"

// Limits of the jobs of one hub node.
const (
	maxRunning, maxRunningPerUser = 64, 16
	maxFinished                   = 256
	peerTimeout                   = 5 * time.Second
)

// Task is the work of a job.
type Task struct {
	Kind      string
	Namespace string
	// The job is visible to those who have Role in its namespace or, with HubWide, in the whole hub. Role defaults to
	// that of the route.
	Role    system.Role
	HubWide bool
	Run     func(ctx context.Context, report func(api.Progress)) (result any, err error)
}

// Step returns the progress of a job that has a few stages.
func Step(stage string, done, total int64) api.Progress {
	return api.Progress{Stage: stage, Done: done, Total: total, Unit: "steps"}
}

// jobRecord is a job and who may see it.
type jobRecord struct {
	Job    api.Job
	Needs  system.RoleBinding
	Tenant string // of its namespace
	cancel context.CancelFunc
}

// jobs holds the jobs of this hub node in memory, and finds those of the others.
type jobs struct {
	ctx     context.Context
	hub     *hubnode.Hub
	running sync.WaitGroup

	mu  sync.Mutex   // guards all, and the jobs in it
	all []*jobRecord // oldest first
}

func newJobs(ctx context.Context, hub *hubnode.Hub) *jobs { return &jobs{ctx: ctx, hub: hub} }

func (js *jobs) wait() {
	js.mu.Lock() // start adds nothing once ctx has ended
	defer js.running.Wait()
	js.mu.Unlock()
}

// start runs a job, unless this node has one with its ID.
func (js *jobs) start(j *jobRecord, t Task) (api.Job, error) {
	js.mu.Lock()
	defer js.mu.Unlock()
	running, own := 0, 0
	for _, other := range js.all {
		if other.Job.ID == j.Job.ID {
			return other.Job, nil
		}
		if other.Job.State == api.JobRunning {
			if running++; other.Job.User == j.Job.User {
				own++
			}
		}
	}
	if running >= maxRunning || own >= maxRunningPerUser || js.ctx.Err() != nil {
		return api.Job{}, &fabric.Error{Op: "start a job", Code: fabric.Unavailable,
			Err: errors.New("too many are running, or the node is stopping")}
	}
	if len(js.all)-running >= maxFinished {
		i := slices.IndexFunc(js.all, func(old *jobRecord) bool { return old.Job.State != api.JobRunning })
		js.all = slices.Delete(js.all, i, i+1)
	}
	ctx, cancel := context.WithCancel(js.ctx)
	j.cancel, js.all = cancel, append(js.all, j)
	js.running.Go(func() {
		defer cancel()
		ctx := notice.To(ctx, func(text string) {
			js.mu.Lock()
			defer js.mu.Unlock()
			j.Job.Warnings = append(j.Job.Warnings, text)
		})
		result, err := t.Run(ctx, func(p api.Progress) {
			js.mu.Lock()
			defer js.mu.Unlock()
			j.Job.Progress = p
		})
		js.finish(&j.Job, result, err, ctx.Err() != nil)
	})
	return j.Job, nil
}

func (js *jobs) finish(j *api.Job, result any, err error, canceled bool) {
	js.mu.Lock()
	defer js.mu.Unlock()
	if err == nil && result != nil {
		j.Result, err = json.Marshal(result)
	}
	switch j.Finished = time.Now().UTC(); {
	case err == nil:
		j.State, j.Progress.Stage, j.Progress.Done = api.JobDone, api.JobDone, j.Progress.Total
	case canceled:
		j.State, j.Error = api.JobCanceled, describeError(fabric.Canceled)
	default:
		j.State, j.Error = api.JobFailed, describeError(err)
	}
}

// local returns this node's job with that ID, or all of its jobs without their results if id is "".
func (js *jobs) local(id string, cancel bool) (found []jobRecord) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, j := range js.all {
		if id == "" {
			found = append(found, *j)
			found[len(found)-1].Job.Result = nil
		} else if j.Job.ID == id {
			if found = append(found, *j); cancel {
				j.cancel()
			}
		}
	}
	return found
}

// ServeJobs answers another hub node's request for JobsPath.
func (s *Server) ServeJobs(w http.ResponseWriter, r *http.Request) {
	sendJSON(w, http.StatusOK, s.jobs.local(r.URL.Query().Get("id"), r.Method == http.MethodDelete))
}

// everywhere is local for the whole hub. The error says that some nodes did not answer.
func (js *jobs) everywhere(ctx context.Context, id string, cancel bool) ([]jobRecord, error) {
	found := js.local(id, cancel)
	if id != "" && len(found) > 0 {
		return found, nil
	}
	ctx, stop := context.WithTimeout(ctx, peerTimeout)
	defer stop()
	links := js.hub.PeerLinks()
	answers, errs := make([][]jobRecord, len(links)), make([]error, len(links))
	var asking sync.WaitGroup
	for i, l := range links {
		asking.Go(func() { answers[i], errs[i] = askPeer(ctx, l, id, cancel) })
	}
	asking.Wait()
	return append(found, slices.Concat(answers...)...), errors.Join(errs...)
}

func askPeer(ctx context.Context, l hubnode.Link, id string, cancel bool) (found []jobRecord, err error) {
	method := http.MethodGet
	if cancel {
		method = http.MethodDelete
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://node"+JobsPath+"?id="+url.QueryEscape(id), nil)
	if err != nil {
		return nil, err
	}
	resp, err := l.Transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("hub node %s does not answer", l.Name)
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound { // it serves no API, and so has no jobs
		return nil, nil
	}
	err = json.NewDecoder(resp.Body).Decode(&found)
	return found, err
}

// Job makes a route that starts a job. prepare must check that the caller may start it.
func Job[In any](pattern, client, summary string, prepare func(*Request, In) (Task, error)) Route {
	return Handle(pattern, client, summary, func(r *Request, in In) (api.Job, error) {
		j, err := startJob(r, func() (Task, error) { return prepare(r, in) })
		if err == nil {
			r.SetLocation("/jobs/" + j.ID)
		}
		return j, err
	}).Answers(http.StatusAccepted)
}

func startJob(r *Request, prepare func() (Task, error)) (started api.Job, err error) {
	s, key := r.server, r.Header.Get("Idempotency-Key")
	sum := sha256.Sum256(fmt.Appendf(nil, "%q",
		[]string{r.Caller.User, cmp.Or(key, rand.Text()), r.Method, r.URL.String(), string(r.body)}))
	id := hex.EncodeToString(sum[:12])
	if key != "" { // before prepare, which would miss the namespace that the first request has removed
		if found, _ := s.jobs.everywhere(r.Ctx, id, false); len(found) > 0 && r.sees(found[0]) {
			return found[0].Job, nil
		}
	}
	t, err := prepare()
	if err != nil {
		return started, err
	}
	j := &jobRecord{
		Job: api.Job{ID: id, Kind: t.Kind, Namespace: t.Namespace, Node: s.hub.Name(),
			User: r.Caller.User, State: api.JobRunning, Started: time.Now().UTC()},
		Needs: system.RoleBinding{Role: cmp.Or(t.Role, r.route.Rule.Role), Namespace: t.Namespace},
	}
	if j.Tenant = s.hub.NamespaceTenant(t.Namespace); t.HubWide {
		j.Needs.Namespace = ""
	}
	err = s.gateway.Audited(r.Caller, jobEntry("job.start", j.Job), func() (err error) {
		started, err = s.jobs.start(j, t)
		return err
	})
	return started, err
}

func jobEntry(action string, j api.Job) *admin.AuditEntry {
	details, _ := json.Marshal(map[string]string{"id": j.ID, "kind": j.Kind})
	return &admin.AuditEntry{Action: action, Namespace: j.Namespace, Details: details}
}

// sees reports whether the caller could have started a job, and so may see and cancel it.
func (r *Request) sees(j jobRecord) bool {
	return r.Caller.SeesJob(j.Tenant, j.Needs)
}

// jobRoutes check the role that each job needs, and so have no operation.
func jobRoutes() []Route {
	return []Route{
		List("GET /jobs", "Jobs() []Job",
			"List the jobs that the caller could have started, at the hub nodes that are up.",
			visibleJobs,
			func(j api.Job) string { return fmt.Sprintf("%020d%s", j.Started.UnixNano(), j.ID) }),
		Handle("GET /jobs/{job}", "Job(job string) Job",
			"Get a job that the caller could have started, with its progress and result.",
			func(r *Request, _ None) (api.Job, error) { return findJob(r, "job.get") }),
		Handle("POST /jobs/{job}/cancel", "CancelJob(job string) Job",
			"Ask a job that the caller could have started to stop.",
			func(r *Request, _ None) (api.Job, error) {
				j, err := findJob(r, "job.cancel")
				if err != nil {
					return j, err
				}
				return j, r.Gateway.Audited(r.Caller, jobEntry("job.cancel", j), func() error {
					if found, err := r.server.jobs.everywhere(r.Ctx, j.ID, true); len(found) == 0 && err != nil {
						return &fabric.Error{Op: "cancel the job", Code: fabric.Unavailable, Err: err}
					}
					return nil
				})
			}).Answers(http.StatusAccepted),
	}
}

func findJob(r *Request, action string) (api.Job, error) {
	op := fmt.Sprintf("job %.80q", r.PathValue("job"))
	found, err := r.server.jobs.everywhere(r.Ctx, r.PathValue("job"), false)
	switch {
	case len(found) > 0 && r.sees(found[0]):
		return found[0].Job, nil
	case len(found) > 0 && r.Caller.Tenant == "":
		return found[0].Job, r.Gateway.Require(r.Caller, action, found[0].Needs.Role, found[0].Needs.Namespace)
	case err != nil:
		return api.Job{}, &fabric.Error{Op: op, Code: fabric.Unavailable, Err: err}
	}
	return api.Job{}, &fabric.Error{Op: op, Code: fabric.NotExist, Err: errors.New("a node forgets its jobs when it restarts")}
}

func visibleJobs(r *Request) (visible []api.Job, _ error) {
	all, _ := r.server.jobs.everywhere(r.Ctx, "", false)
	for _, j := range all {
		if r.sees(j) {
			visible = append(visible, j.Job)
		}
	}
	return visible, nil
}
