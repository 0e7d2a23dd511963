package wire

import (
	"context"
	"encoding/json"

	"google.golang.org/grpc/metadata"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// A node that keeps the copy of a lost node's journal publishes it in a session of that node, as its stand-in.

const (
	// standInKey is the metadata that makes a call one of a stand-in. Its value is a JournalCopy in JSON.
	standInKey     = "spokefs-stand-in-bin"
	maxJournalCopy = 1 << 10 // bytes of JSON
)

// JournalCopy names a copy of a node's journal for a namespace. Both nodes are of the caller's spoke.
type JournalCopy struct {
	Node      string `json:"node"`
	Namespace string `json:"namespace"`
	Serial    uint64 `json:"serial"`
	Keeper    string `json:"keeper,omitempty"`
	Action    string `json:"action,omitempty"` // in a call of JournalCopy
}

// The actions on a JournalCopy.
const (
	CopyRecord = "record" // its node declares it the current one; without a Keeper, that there is none
	CopyCheck  = "check"  // its keeper asks whether it may stand in: NotExist if the copy is old, Locked while the node has a session
	CopyDone   = "done"   // its keeper has published it
	// CopyPermit is its node's question whether Keeper may have a copy: Precondition if that is revoked.
	CopyPermit = "permit"
)

// JournalCopies is the part of Deps that knows which nodes keep copies of journals.
type JournalCopies interface {
	JournalCopy(ctx context.Context, p identity.Peer, c JournalCopy) error
	// OpenStandIn is Deps.Open for the keeper p of a copy, in the name of the copy's node. It fails as CopyCheck does.
	OpenStandIn(
		ctx context.Context, p identity.Peer, speaks fabric.Versions, c JournalCopy,
	) (Session, namespace.Ticket, namespace.Info, rights.Lease, error)
}

type journalsServer struct {
	pb.UnimplementedJournalsServer
	deps JournalCopies
}

func (s journalsServer) Copy(ctx context.Context, r *pb.JSON) (*pb.Empty, error) {
	c, err := decodeJournalCopy(r.Text)
	if err != nil {
		return nil, err
	}
	return &pb.Empty{}, s.deps.JournalCopy(ctx, callerOf(ctx).peer, c)
}

func decodeJournalCopy(text []byte) (c JournalCopy, err error) {
	if len(text) > maxJournalCopy || json.Unmarshal(text, &c) != nil || c.Node == "" {
		return c, fabric.Invalid
	}
	return c, nil
}

// sessionOwner returns the node whose session a call of p claims to belong to. The session's ticket is the proof.
func (s *Server) sessionOwner(ctx context.Context, p identity.Peer) (identity.Peer, error) {
	values := metadata.ValueFromIncomingContext(ctx, standInKey)
	if len(values) == 0 {
		return p, nil
	}
	c, err := decodeJournalCopy([]byte(values[0]))
	p.Node = c.Node
	return p, err
}

// open is Deps.Open, or OpenStandIn if the call asks for that.
func (s *Server) open(
	ctx context.Context, p identity.Peer, speaks fabric.Versions, ns string, old namespace.Ticket,
) (_ identity.Peer, session Session, t namespace.Ticket, info namespace.Info, lease rights.Lease, err error) {
	values := metadata.ValueFromIncomingContext(ctx, standInKey)
	if len(values) == 0 {
		session, t, info, lease, err = s.deps.Open(ctx, p, speaks, ns, old)
		return p, session, t, info, lease, err
	}
	c, err := decodeJournalCopy([]byte(values[0]))
	if c.Namespace = ns; err == nil {
		session, t, info, lease, err = s.deps.OpenStandIn(ctx, p, speaks, c)
	}
	p.Node = c.Node
	return p, session, t, info, lease, err
}

// JournalCopy carries out c.Action at the hub.
func (c *Client) JournalCopy(ctx context.Context, jc JournalCopy) error {
	text, _ := json.Marshal(jc)
	_, err := pb.NewJournalsClient(route{c, "", calls}).Copy(ctx, &pb.JSON{Text: text})
	return fromStatus(ctx, "journal copy", err)
}

// StandIn is Connect in the name of the node whose journal this one keeps.
func (c *Client) StandIn(ctx context.Context, jc JournalCopy) (*Conn, namespace.Info, namespace.Ticket, rights.Lease, error) {
	text, _ := json.Marshal(jc)
	conn, info, t, lease, err := c.Connect(metadata.AppendToOutgoingContext(ctx, standInKey, string(text)),
		jc.Namespace, namespace.Ticket{})
	if err == nil {
		conn.standIn = string(text)
	}
	return conn, info, t, lease, err
}
