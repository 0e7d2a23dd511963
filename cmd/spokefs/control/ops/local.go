package ops

import (
	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/fabric/admin"
)

// localOps concern the node's own machine. They have no role, so only its socket serves them.
func localOps() []Op {
	return []Op{
		{
			Call: "Mount(m Mount)",
			Doc: "mounts a portal on a directory of this machine, creating the directory if necessary. The mount lasts until " +
				"Unmount, or until the node stops.",
			Rule: gateway.Rule{
				Route: "POST /v1/mounts", Action: "mount", Audit: change,
				Parse: gateway.InPortal(func(m *admin.Mount) string { return m.Portal }),
			},
		},
		{
			Call: "Unmount(dir string)",
			Doc:  "ends a mount of this node.",
			Rule: gateway.Rule{
				Route: "POST /v1/mounts/remove", Action: "unmount", Audit: change,
				Parse: gateway.Body[string](),
			},
		},
		{
			Call: "SetClaim(claim Claim)",
			Doc: "takes or releases a claim, and can be repeated. It returns Locked if another node has the claim, and ReadOnly on " +
				"a read-only portal. A claim ends when its node restarts or loses its session.",
			Rule: gateway.Rule{
				// Only the CSI driver takes claims, on the socket.
				Route: "POST /v1/claims", Action: "claim",
			},
		},
		{
			Call: "AttachHub(r Attach) AttachedHub",
			Doc:  "makes this node a spoke of a further hub.",
			Rule: gateway.Rule{
				// A hub must not make a node connect to other places.
				Route: "POST /v1/hubs/attach", Action: "spoke.attach", Audit: change,
				Parse: gateway.Scoped(func(a *admin.Attach) gateway.Scope {
					a.Token = ""
					return gateway.Scope{}
				}),
			},
		},
		{
			Call: "DetachHub(r Detach)",
			Doc:  "undoes AttachHub.",
			Rule: gateway.Rule{
				Route: "POST /v1/hubs/detach", Action: "spoke.detach", Audit: change,
				Parse: gateway.Body[admin.Detach](),
			},
		},
	}
}
