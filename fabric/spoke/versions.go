package spoke

import "github.com/spokefs/spokefs/fabric/spoke/internal/content"

// What a node remembers of large files, so that it finds their earlier versions. See "Deltas" in docs/internals/link.md.
type (
	VersionStore  = content.VersionStore
	VersionQuery  = content.VersionQuery
	VersionAnswer = content.VersionAnswer
)

// AnswerAsRegistrar serves Deps.AskRegistrar for a node of the site.
func (s *Spoke) AnswerAsRegistrar(q VersionQuery) (VersionAnswer, error) {
	return s.content.AnswerAsRegistrar(q)
}

// keepVersions loads the list of files, and saves and shares it until the spoke stops. The list is only a hint.
func (s *Spoke) keepVersions() {
	if store := s.deps.Versions; store != nil {
		warn := func(err error) { s.env.Log.Warn("cannot keep the list of earlier versions", "err", err) }
		if err := s.content.LoadVersions(store); err != nil {
			warn(err)
		}
		s.env.Go(func() { s.content.RunSaving(s.env.Ctx, store, warn) })
	}
	if s.deps.AskRegistrar != nil {
		s.env.Go(func() { s.content.RunSharing(s.env.Ctx) })
	}
}
