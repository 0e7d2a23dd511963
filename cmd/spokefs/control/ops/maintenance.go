package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/notice"
)

// maintenanceOps check, collect and repair what the hub stores.
func maintenanceOps() []Op {
	return []Op{
		{
			Call: "Fsck(f Fsck) []Problem",
			Doc:  "checks the metadata and the pack index. It returns the repairs that it made and the problems that remain.",
			Rule: gateway.Rule{
				Route: "POST /v1/fsck", Action: "fsck", Audit: change,
				Role: operator, PerNamespace: true,
				Parse: gateway.FsckCheck,
			},
			REST: []rest.Route{
				rest.Job("POST /checks", "Check(r CheckRequest) Job",
					"Check the metadata and the pack index, as fsck does. A repair needs admin. The job's result is a CheckResult.",
					check),
			},
		},
		{
			Call: "Garbage(namespace string) Garbage",
			Doc:  "accounts for every byte of a namespace in the bucket. It changes nothing.",
			Rule: gateway.Rule{
				Route: "POST /v1/garbage", Action: "gc.report",
				Role: operator, PerNamespace: true,
				Parse: gateway.InNamespace(gateway.Itself),
			},
			REST: []rest.Route{
				rest.Handle("GET /namespaces/{namespace}/garbage", "Garbage(namespace string) Garbage",
					"Account for every byte of the namespace in the bucket.",
					func(r *request, _ none) (api.Garbage, error) { return r.Node.Garbage(r.Ctx, r.Namespace()) }),
			},
		},
		{
			Call: "Collect(namespace string)",
			Doc:  "finds garbage now, and deletes the garbage whose grace period is over.",
			Rule: gateway.Rule{
				Route: "POST /v1/garbage/collect", Action: "gc.collect", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(gateway.Itself),
			},
			REST: []rest.Route{
				rest.Job("POST /namespaces/{namespace}/collections", "Collect(namespace string) Job",
					"Collect garbage. The job's result is a Garbage.",
					collect),
			},
		},
		{
			Call: "Undelete(u Undelete) int",
			Doc:  "recovers the named condemned packs, or all if none is named, and returns their number.",
			Rule: gateway.Rule{
				Route: "POST /v1/garbage/undelete", Action: "gc.undelete", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(u *admin.Undelete) string { return u.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("POST /namespaces/{namespace}/undeletions", "Undelete(namespace string, r UndeleteRequest) Undeleted",
					"Recover condemned packs that have not been deleted yet.",
					func(r *request, u api.UndeleteRequest) (done api.Undeleted, err error) {
						done.Recovered, err = r.Node.Undelete(r.Ctx, admin.Undelete{Namespace: r.Namespace(), Packs: u.Packs})
						return done, err
					}),
			},
		},
		{
			Call: "Verify(s ScrubStep) Verified",
			Doc:  "reads the next few packs and checks every blob.",
			Rule: gateway.Rule{
				Route: "POST /v1/scrub/verify", Action: "scrub.verify",
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(s *admin.ScrubStep) string { return s.Namespace }),
			},
		},
		{
			Call: "Heal(namespace string) Damage",
			Doc:  "copies the referenced blobs of bad packs into new packs, from any intact copy.",
			Rule: gateway.Rule{
				Route: "POST /v1/scrub/heal", Action: "scrub.heal", Audit: change,
				Role: operator, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(gateway.Itself),
			},
			REST: []rest.Route{
				rest.Job("POST /namespaces/{namespace}/scrubs", "Scrub(namespace string, r ScrubRequest) Job",
					"Verify all packs, and repair the damaged ones. The job's result is a ScrubResult.",
					scrub),
			},
		},
		{
			Call: "ParkedFiles(namespace string) []ParkedFile",
			Doc:  "lists the oldest 10,000 entries of a namespace's park directory.",
			Rule: gateway.Rule{
				Route: "GET /v1/parked", Action: "parked.list",
				Role: adminRole, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.NamespaceParameter,
			},
			REST: []rest.Route{
				rest.List("GET /namespaces/{namespace}/parked-files", "ParkedFiles(namespace string) []admin.ParkedFile",
					"List the files whose writes could not be published in their place.",
					func(r *request) ([]admin.ParkedFile, error) { return r.Node.ParkedFiles(r.Ctx, r.Namespace()) },
					func(f admin.ParkedFile) string { return f.Path }),
			},
		},
		{
			Call: "PutBack(t ParkedTree) []ParkedFile",
			Doc:  "moves parked files to their original paths. It moves none if one is incomplete, or its path is taken.",
			Rule: gateway.Rule{
				Route: "POST /v1/parked/put-back", Action: "parked.put-back", Audit: change,
				Role: adminRole, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(t *admin.ParkedTree) string { return t.Namespace }),
			},
		},
		{
			Call: "AcceptLoss(l Loss) []Held",
			Doc:  "lets all sites use held files as they were last published; NotExist if l names none.",
			Rule: gateway.Rule{
				Route: "POST /v1/held/revoke", Action: "held.release", Audit: change,
				Role: adminRole, PerNamespace: true, At: gateway.Leader,
				Parse: gateway.InNamespace(func(l *admin.Loss) string { return l.Namespace }),
			},
			REST: []rest.Route{
				rest.Handle("POST /namespaces/{namespace}/releases", "Release(namespace string, r ReleaseRequest) Released",
					"Release files that are held for an unreachable spoke, without their last writes.",
					func(r *request, what api.ReleaseRequest) (done api.Released, err error) {
						if !what.AcceptLoss {
							return done, rest.Invalid("accept_loss must be true")
						}
						done.Files, err = r.Node.AcceptLoss(r.Ctx, admin.Loss{Namespace: r.Namespace(), Path: what.Path})
						return done, err
					}),
			},
		},
	}
}

func check(r *request, c api.CheckRequest) (rest.Task, error) {
	role := system.Operator
	if c.Repair {
		role = system.Admin
	}
	if err := r.Gateway.Require(r.Caller, "fsck", role, c.Namespace); err != nil {
		return rest.Task{}, err
	}
	all, err := namespaces(r)
	if c.Namespace != "" && err == nil {
		if all = slices.DeleteFunc(all, func(n api.Namespace) bool { return n.Name != c.Namespace }); len(all) == 0 {
			err = &fabric.Error{Op: fmt.Sprintf("namespace %.80q", c.Namespace), Code: fabric.NotExist}
		}
	}
	return rest.Task{Kind: "check", Namespace: c.Namespace, Role: role,
		Run: func(ctx context.Context, report func(api.Progress)) (any, error) {
			result := api.CheckResult{Problems: []admin.Problem{}}
			job := ctx
			ctx = notice.To(job, func(text string) {
				result.Warnings = append(result.Warnings, text)
				notice.Send(job, text)
			})
			for i, n := range all {
				report(api.Progress{Stage: "checking " + n.Name, Done: int64(i), Total: int64(len(all)), Unit: "namespaces"})
				found, err := r.Node.Fsck(ctx, admin.Fsck{Namespace: n.Name, Repair: c.Repair})
				if err != nil {
					return nil, err
				}
				result.Problems = append(result.Problems, found...)
			}
			result.Clean = !slices.ContainsFunc(result.Problems, func(p admin.Problem) bool { return p.Repaired == "" })
			return result, nil
		}}, err
}

func collect(r *request, _ none) (rest.Task, error) {
	name := r.Namespace()
	return rest.Task{Kind: "collect", Namespace: name, Run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		report(rest.Step("collecting", 0, 2))
		if err := r.Node.Collect(ctx, name); err != nil {
			return nil, err
		}
		report(rest.Step("listing the bucket", 1, 2))
		return r.Node.Garbage(ctx, name)
	}}, checkNamespace(r, name)
}

func scrub(r *request, s api.ScrubRequest) (rest.Task, error) {
	next := admin.ScrubStep{Namespace: r.Namespace(), OnlyBad: s.OnlyBad}
	return rest.Task{Kind: "scrub", Namespace: next.Namespace, Run: func(ctx context.Context, report func(api.Progress)) (any, error) {
		result := api.ScrubResult{BadPacks: []string{}}
		progress := api.Progress{Stage: "verifying", Unit: "bytes"}
		for more := true; more; {
			report(progress)
			v, err := r.Node.Verify(ctx, next)
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
			result.BadPacks = append(result.BadPacks, v.Bad...)
			next.After = v.Last
			more = v.Left > 0
			progress.Done, progress.Total = progress.Done+v.Read, progress.Done+v.Read+v.Left
		}
		progress.Stage = "repairing"
		report(progress)
		left, err := r.Node.Heal(ctx, next.Namespace)
		result.LostBlobs, result.AffectedFiles = left.Blobs, append([]string{}, left.Files...)
		return result, err
	}}, checkNamespace(r, next.Namespace)
}
