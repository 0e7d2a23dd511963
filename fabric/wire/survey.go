package wire

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/survey"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// Survey implements spoke.Hub.
func (s *Conn) Survey(ctx context.Context, q survey.Query) (survey.Page, error) {
	bytes := func(text string) []byte { return []byte(text) }
	r, err := s.fabric.Survey(s.with(ctx), &pb.SurveyRequest{
		Root: uint64(q.Root), Path: []byte(q.Path), Include: each(q.Include, bytes), Exclude: each(q.Exclude, bytes),
		Known: q.Known, Have: q.Have,
	})
	if err != nil {
		return survey.Page{}, fromStatus(ctx, "survey", err)
	}
	return survey.Page{Digest: r.Digest, Files: r.Files, More: r.More}, nil
}

func (f fabricServer) Survey(ctx context.Context, r *pb.SurveyRequest) (*pb.SurveyReply, error) {
	text := func(bytes []byte) string { return string(bytes) }
	filter := survey.Filter{Include: each(r.Include, text), Exclude: each(r.Exclude, text)}
	tree := survey.Tree{Root: fabric.Ino(r.Root), Path: string(r.Path), Filter: filter}
	page, err := callerOf(ctx).session.Survey(ctx, survey.Query{Tree: tree, Known: r.Known, Have: r.Have})
	if err != nil {
		return nil, err
	}
	return &pb.SurveyReply{Digest: page.Digest, Files: page.Files, More: page.More}, nil
}
