// Code generated from cmd/spokefs/control/portalopts by 'make generate'. DO NOT EDIT.

package ops

import (
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

func portalToAPI(p system.Portal) api.Portal {
	return api.Portal{
		Name:            p.Name,
		Namespace:       p.Namespace,
		Path:            p.Path,
		ReadOnly:        p.ReadOnly,
		Protocols:       p.Protocols,
		Clients:         p.Clients,
		NoRootSquash:    p.NoRootSquash,
		PrivilegedPorts: p.PrivilegedPorts,
		SquashUID:       p.SquashUID,
		SquashGID:       p.SquashGID,
		Durable:         map[bool]string{false: "hub", true: "spoke"}[p.DurableAtSpoke],
		HoldMax:         p.HoldMax,
		StaleOK:         p.StaleOK,
		SyncOnClose:     p.SyncOnClose,
		OrphanHold:      p.OrphanHold,
		FailAfter:       p.FailAfter,
		Prefetch:        p.Prefetch,
		Audit:           p.Audit,
		Delegations:     p.Delegations,
		Umask:           p.Umask,
		Snapshot:        p.Snapshot,
	}
}

func portalFromAPI(p api.Portal) system.Portal {
	return system.Portal{
		Name:            p.Name,
		Namespace:       p.Namespace,
		Path:            p.Path,
		ReadOnly:        p.ReadOnly,
		Protocols:       p.Protocols,
		Clients:         p.Clients,
		NoRootSquash:    p.NoRootSquash,
		PrivilegedPorts: p.PrivilegedPorts,
		SquashUID:       p.SquashUID,
		SquashGID:       p.SquashGID,
		DurableAtSpoke:  p.Durable == "spoke",
		HoldMax:         p.HoldMax,
		StaleOK:         p.StaleOK,
		SyncOnClose:     p.SyncOnClose,
		OrphanHold:      p.OrphanHold,
		FailAfter:       p.FailAfter,
		Prefetch:        p.Prefetch,
		Audit:           p.Audit,
		Delegations:     p.Delegations,
		Umask:           p.Umask,
		Snapshot:        p.Snapshot,
	}
}
