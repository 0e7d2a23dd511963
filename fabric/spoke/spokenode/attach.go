package spokenode

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode/internal/mirror"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/plural"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

// A node can be a spoke of further hubs, beside its own. Each is a Remote with a directory and a certificate of its own,
// which shares the node's cache, journal limit and front ends. Its portals appear as NAME-PORTAL. Its S3 keys and users
// are ignored, so that it has no say over the node's other data.

const (
	hubsDir = "hubs" // in the data directory; has a directory for each further hub
	// attachmentFile is written last and removed first (docs/internals/formats/attachment.md).
	attachmentFile    = "attachment.json"
	attachmentVersion = 1

	// MaxHubs is how many further hubs a node attaches.
	MaxHubs = 16

	refreshEvery = 2 * time.Second
	// attachTime is how long Attach waits for the hub's portals, and Detach for unpublished writes.
	attachTime = 30 * time.Second
)

// hubName has no dash or dot, which separate it from the names of portals and namespaces.
var hubName = regexp.MustCompile(`^[a-z0-9]{1,20}$`)

type attachment struct {
	Version int         `json:"version"`
	Peer    peerSetting `json:"peer,omitzero"`
}

type peerSetting struct {
	Listen    string `json:"listen,omitempty"`
	Advertise string `json:"advertise,omitempty"`
}

// furtherHub is an attached hub.
type furtherHub struct {
	*Remote
	stop       context.CancelFunc
	running    sync.WaitGroup
	served     chan struct{} // closed once its portals have been shown
	markServed func()
}

func (s *Node) hubs() map[string]*furtherHub {
	if all := s.further.Load(); all != nil {
		return *all
	}
	return nil
}

func (s *Node) setHub(name string, h *furtherHub) {
	all := map[string]*furtherHub{}
	maps.Copy(all, s.hubs())
	if delete(all, name); h != nil {
		all[name] = h
	}
	s.further.Store(&all)
}

// OpenHubs connects to the further hubs that were attached earlier, in the background.
func (s *Node) OpenHubs() error {
	if _, err := s.Dir().Stat(hubsDir); err != nil {
		return nil
	}
	s.changingHubs.Lock()
	defer s.changingHubs.Unlock()
	all, err := s.Dir().Dir(hubsDir)
	if err != nil {
		return err
	}
	entries, err := all.List()
	for _, e := range entries {
		if e.IsDir && hubName.MatchString(e.Name) {
			if err := s.reopenHub(all, e.Name); err != nil {
				return fmt.Errorf("the attached hub %s: %w", e.Name, err)
			}
		}
	}
	return err
}

func (s *Node) reopenHub(all disk.Dir, name string) error {
	dir, err := all.Dir(name)
	if err != nil {
		return err
	}
	text, err := disk.ReadFile(dir, attachmentFile)
	if err != nil || len(text) == 0 { // an attach or a detach was interrupted
		return err
	}
	var a attachment
	if err := json.Unmarshal(text, &a); err != nil || a.Version != attachmentVersion {
		return fmt.Errorf("%s is damaged, or from a later release: %w", attachmentFile, cmp.Or(err, error(fabric.Unsupported)))
	}
	_, err = s.openHub(name, a)
	return err
}

func (s *Node) openHub(name string, a attachment) (*furtherHub, error) {
	cfg, deps := s.cfg, s.deps
	cfg.Data, cfg.Hub, cfg.Limits = filepath.Join(s.cfg.Data, hubsDir, name), "", config.Limits{}
	if cfg.Peer.Listen, cfg.Peer.Advertise = a.Peer.Listen, a.Peer.Advertise; a.Peer.Listen == "" {
		cfg.Peer = config.Peer{}
	}
	deps.within, deps.hubName, deps.Log = s, name, s.slog.With("hub", name)
	r, err := OpenRemote(cfg, deps)
	if err != nil {
		return nil, err
	}
	h := &furtherHub{Remote: r, served: make(chan struct{})}
	h.markServed = sync.OnceFunc(func() { close(h.served) })
	s.Site.SetAwaited(name, []string{name + "-*"})
	h.resume()
	s.setHub(name, h)
	return h, nil
}

// awaitUnattachedLocked records which of a hub's portals lack their namespace at this node. All others are known from now on.
func (s *Node) awaitUnattachedLocked(portals []system.Portal) {
	var names []string
	for _, p := range portals {
		switch {
		case s.spokes[p.Namespace] != nil:
		case s.deps.within == nil:
			names = append(names, p.Name)
		default:
			names = append(names, s.deps.hubName+"-"+p.Name)
		}
	}
	s.Site.SetAwaited(s.deps.hubName, names)
}

func (h *furtherHub) refreshLoop(ctx context.Context) {
	for last := ""; ctx.Err() == nil; {
		err := h.Refresh(ctx)
		if err == nil {
			h.markServed()
			last = ""
		} else if ctx.Err() == nil && h.Problem() == "" && err.Error() != last {
			last = err.Error()
			h.slog.Warn("cannot update namespaces and portals; will retry", "err", err)
		}
		retry.Sleep(ctx, refreshEvery)
	}
}

// serveStatus tells a further hub about its own namespaces at this node, and publishes their writes on request. It refuses
// other admin calls.
func (h *furtherHub) serveStatus(w http.ResponseWriter, r *http.Request) {
	var namespace string
	if r.Method == http.MethodPost && r.URL.Path == "/v1/publish" &&
		json.NewDecoder(io.LimitReader(r.Body, 1<<10)).Decode(&namespace) == nil {
		if err := h.PublishWrites(r.Context(), namespace); err != nil {
			admin.SendError(w, err)
		}
		return
	}
	if r.Method != http.MethodGet || r.URL.Path != "/v1/status" {
		admin.SendError(w,
			&fabric.Error{Op: "admin call", Code: fabric.Denied, Err: errors.New("this node takes commands only from its own hub")})
		return
	}
	status := admin.Status{Role: "spoke", Time: h.deps.Now(), Link: h.Link()}
	h.Describe(&status)
	status.Portals, status.CacheDisks = h.portals(), nil
	json.NewEncoder(w).Encode(status)
}

func (h *furtherHub) close(ctx context.Context) error {
	h.stop()
	h.running.Wait()
	return h.Close(ctx)
}

// AwaitHubs waits until the further hubs that some portals belong to are served, or without portals until all are.
func (s *Node) AwaitHubs(ctx context.Context, portals ...string) error {
	for name, h := range s.hubs() {
		if len(portals) == 0 || slices.ContainsFunc(portals, func(p string) bool { return strings.HasPrefix(p, name+"-") }) {
			select {
			case <-h.served:
			case <-ctx.Done():
				return fmt.Errorf("the attached hub %s: %s: %w", name, h.Problem(), ctx.Err())
			}
		}
	}
	return nil
}

// AttachHub joins a further hub with a token, and serves its portals from now on and after restarts.
func (s *Node) AttachHub(ctx context.Context, r admin.Attach) (admin.AttachedHub, error) {
	s.changingHubs.Lock()
	defer s.changingHubs.Unlock()
	if err := s.checkAttach(r); err != nil {
		return admin.AttachedHub{}, err
	}
	a := attachment{attachmentVersion, peerSetting{r.PeerListen, r.PeerAdvertise}}
	all, err := s.Dir().Dir(hubsDir)
	if err == nil {
		err = all.RemoveAll(r.Name)
	}
	if err != nil {
		return admin.AttachedHub{}, err
	}
	var h *furtherHub
	if err = Join(ctx, filepath.Join(s.cfg.Data, hubsDir, r.Name), r.Token, s.deps.Host); err == nil {
		h, err = s.openHub(r.Name, a)
	}
	if err == nil {
		text, _ := json.Marshal(a)
		if err = disk.WriteFile(h.Dir(), attachmentFile, append(text, '\n')); err != nil {
			s.setHub(r.Name, nil)
			h.close(ctx)
			h.Show(nil)
		}
	}
	if err != nil {
		return admin.AttachedHub{}, errors.Join(err, all.RemoveAll(r.Name))
	}
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	s.AwaitHubs(ctx, r.Name+"-") // otherwise the result has the problem
	return h.describeHub(), nil
}

// checkAttach refuses what it can before the token is used up.
func (s *Node) checkAttach(r admin.Attach) error {
	refuse := func(code fabric.Code, format string, args ...any) error {
		return &fabric.Error{Op: "attach", Code: code, Err: fmt.Errorf(format, args...)}
	}
	token, err := identity.ParseToken(r.Token)
	switch {
	case !hubName.MatchString(r.Name):
		return refuse(fabric.Invalid, "the name must be 1 to 20 characters from a-z and 0-9, got %.80q", r.Name)
	case err != nil:
		return err
	case s.hubs()[r.Name] != nil:
		return refuse(fabric.Exist, "a hub is attached as %s already", r.Name)
	case len(s.hubs()) >= MaxHubs:
		return refuse(fabric.NoSpace, "a node attaches at most %d further hubs", MaxHubs)
	case s.deps.OwnHub != nil && s.deps.OwnHub() == token.Pin:
		return refuse(fabric.Exist, "the token is for this node's own hub")
	}
	for name, h := range s.hubs() {
		if h.cert.id.Load().Pin() == token.Pin {
			return refuse(fabric.Exist, "the token's hub is attached as %s already", name)
		}
	}
	if r.PeerListen+r.PeerAdvertise == "" {
		return nil
	}
	l, err := s.deps.Listen(cmp.Or(r.PeerListen, "missing"))
	if err == nil {
		_, err = peerAddress(config.Peer{Listen: r.PeerListen, Advertise: r.PeerAdvertise}, l.Addr(), s.deps.Addrs)
		l.Close()
	}
	if err != nil {
		return refuse(fabric.Invalid, "the address for peers: %w", err)
	}
	return nil
}

// DetachHub stops serving a further hub, and deletes what the node has stored about it. It refuses if writes cannot be
// published, unless their loss is accepted.
func (s *Node) DetachHub(ctx context.Context, r admin.Detach) error {
	s.changingHubs.Lock()
	defer s.changingHubs.Unlock()
	h := s.hubs()[r.Name]
	if h == nil {
		return &fabric.Error{Op: "detach", Code: fabric.NotExist, Err: fmt.Errorf("no hub is attached as %.80q", r.Name)}
	}
	ctx, cancel := context.WithTimeout(ctx, attachTime)
	defer cancel()
	h.stop() // so that no refresh makes it writable again
	h.running.Wait()
	h.applyGrants(nil)
	if err := h.publishAll(ctx); err != nil && !r.AcceptLoss {
		h.resume()
		return &fabric.Error{
			Op: "detach", Code: fabric.Precondition,
			Err: fmt.Errorf("%w; try again once the hub can be reached. --accept-loss would delete that data for good", err),
		}
	}
	s.setHub(r.Name, nil)
	h.Show(nil)
	err := disk.WriteFile(h.Dir(), attachmentFile, nil)
	stored, _ := h.ungranted(&system.Site{})
	h.close(ctx)                  // it may report the writes whose loss was accepted
	for _, name := range stored { // its hub can no longer order that
		if err := h.purgeCache(name); err != nil {
			h.slog.Warn("cannot remove cached chunks; they are evicted in time", "namespace", name, "err", err)
		}
	}
	all, dirErr := s.Dir().Dir(hubsDir)
	if err = cmp.Or(err, dirErr); err != nil {
		return err
	}
	return all.RemoveAll(r.Name)
}

// resume starts the goroutines that stop ends.
func (h *furtherHub) resume() {
	ctx, stop := context.WithCancel(context.Background())
	h.stop = stop
	h.running.Go(func() { h.refreshLoop(ctx) })
	h.running.Go(func() { h.ServeHub(ctx, http.HandlerFunc(h.serveStatus)) })
}

// publishAll returns an error unless nothing that the node has stored for this hub is needed any more.
func (h *furtherHub) publishAll(ctx context.Context) error {
	select {
	case <-h.served:
	default:
		return errors.New("the hub has not been reached since the node started, so its journals may have unpublished data")
	}
	for name, sp := range h.ownNamespaces() {
		if st := sp.Status(); st.Dirty > 0 {
			if err := sp.FlushAll(ctx); err != nil {
				return fmt.Errorf("%s has unpublished data in %s: %w", name, plural.Count(st.Dirty, "file"), err)
			}
		}
	}
	if h.receiver != nil && slices.ContainsFunc(h.receiver.Copies(), func(k mirror.Kept) bool { return k.Orphaned }) {
		return errors.New("the node has a lost node's journal to publish")
	}
	return nil
}

func (h *furtherHub) describeHub() admin.AttachedHub {
	return admin.AttachedHub{Name: h.deps.hubName, Node: h.Name(), Portals: h.portals(), Problem: h.Problem(), SiteCache: h.describePeers()}
}

// HubOf returns the further hub that a portal belongs to, or nil.
func (s *Node) HubOf(portal string) *Remote {
	sp := s.Site.SpokeOf(portal)
	for _, h := range s.hubs() {
		if sp != nil && h.ownNamespaces()[sp.Info().Name] == sp {
			return h.Remote
		}
	}
	return nil
}

// NamespaceOf returns the name of a portal's namespace as in Namespaces, or "" if the node does not serve the portal.
func (s *Node) NamespaceOf(portal string) string {
	name := s.Site.NamespaceOf(portal)
	if h := s.HubOf(portal); h != nil {
		return h.qualified(name)
	}
	return name
}

// qualified returns the name of one of this hub's namespaces among those of all hubs.
func (s *Node) qualified(namespace string) string {
	if s.deps.hubName == "" {
		return namespace
	}
	return s.deps.hubName + "." + namespace
}

// FurtherHubs returns the connections to the further hubs.
func (s *Node) FurtherHubs() (all []*Remote) {
	for _, name := range slices.Sorted(maps.Keys(s.hubs())) {
		all = append(all, s.hubs()[name].Remote)
	}
	return all
}

func (s *Node) closeHubs(ctx context.Context) error {
	s.changingHubs.Lock()
	defer s.changingHubs.Unlock()
	hubs := s.hubs()
	closed := make(chan error)
	for name, h := range hubs {
		s.setHub(name, nil)
		go func() { closed <- h.close(ctx) }()
	}
	var errs []error
	for range hubs {
		errs = append(errs, <-closed)
	}
	return errors.Join(errs...)
}
