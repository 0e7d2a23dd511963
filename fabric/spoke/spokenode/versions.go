package spokenode

import (
	"context"

	"github.com/spokefs/spokefs/cache"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/site/sitecache"
)

// versionQuery is the request of sitecache.ServiceVersions.
type versionQuery struct {
	Namespace uint64 `json:"namespace"`
	spoke.VersionQuery
}

// registrarOf returns spoke.Deps.AskRegistrar, or nil without a site. The registrar is the owner of a run that stands for the namespace.
func (s *Node) registrarOf(namespace *sameNamespace) func(context.Context, spoke.VersionQuery) (spoke.VersionAnswer, error) {
	if s.peers == nil {
		return nil
	}
	return func(ctx context.Context, q spoke.VersionQuery) (spoke.VersionAnswer, error) {
		query := versionQuery{namespace.id.Load(), q}
		if other := s.peers.OtherOwner(cache.Run(query.Namespace)); other != "" {
			return sitecache.Call[spoke.VersionAnswer](ctx, s.peers, other, sitecache.ServiceVersions, query)
		}
		return s.answerAsRegistrar(ctx, "", query)
	}
}

func (s *Node) answerAsRegistrar(_ context.Context, _ string, q versionQuery) (spoke.VersionAnswer, error) {
	registrar := s.grantedSpoke(q.Namespace)
	if registrar == nil {
		return spoke.VersionAnswer{}, fabric.NotExist
	}
	return registrar.AnswerAsRegistrar(q.VersionQuery)
}
