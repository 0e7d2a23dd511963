package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// ReportLife is how long after its last report a standby is taken to run.
	ReportLife = time.Minute
	// maxHandoverLag bounds the lag at which a planned switch begins, because clients wait until it is made up.
	maxHandoverLag = time.Minute
	// cancelTime bounds the attempt to take a request back.
	cancelTime = 5 * time.Second
)

// Promotion is the operator's side of a standby's promotion. It needs only the standby's bucket.
type Promotion struct {
	// HubAnswers means that the hub runs and reaches that bucket, so that it can hand over.
	HubAnswers bool `json:"hub_answers"`
	// Groups has the hub's settings, and then its namespaces.
	Groups []Group `json:"groups"`
	// Warnings say where the standby's config differs from what the hub expects, and what is damaged in its bucket.
	Warnings []string `json:"warnings,omitempty"`

	replica    replica.Replica
	now        func() time.Time
	obstacle   string // why the hub cannot hand over
	keyProblem string
	reported   time.Time // by the standby's clock
}

// Group says how much a standby has of the hub's settings or of one namespace.
type Group struct {
	Namespace string `json:"namespace,omitempty"`
	// AsOf is a time before which it has every acknowledged change.
	AsOf time.Time `json:"as_of,omitzero"`
	// Complete means that the hub has handed it over, so that there are no later changes.
	Complete bool `json:"complete,omitempty"`
	// Missing says why it has nothing.
	Missing string `json:"missing,omitempty"`
	// Sources are the buckets of its imports that are not migrated. The standby has no copy of their content.
	Sources []string `json:"sources,omitempty"`
	// Damage says which lost or damaged object keeps the standby from having later changes.
	Damage string `json:"damage,omitempty"`
}

func describeGroups(reports []replica.GroupReport) (all []Group) {
	for _, r := range reports {
		g := Group{Namespace: r.Namespace, AsOf: r.AsOf, Complete: r.Sealed, Sources: r.Sources, Damage: r.Damage}
		if r.LeftOut != "" {
			g.Missing = "a residency rule bars the standby: " + r.LeftOut
		} else if r.AsOf.IsZero() {
			g.Missing = cmp.Or(r.Damage, "its first copy is not complete")
		}
		all = append(all, g)
	}
	return all
}

// PlanPromotion finds out what promoting the standby with that config would lose. It disturbs neither it nor the hub.
func PlanPromotion(ctx context.Context, cfg config.Hub, h host.Host) (*Promotion, error) {
	r, err := OpenReplica(ctx, cfg, h)
	if err != nil {
		return nil, err
	}
	if streams, err := r.Streams(ctx); err != nil {
		return nil, err
	} else if len(streams) == 0 {
		return nil, errors.New("no hub copies itself to this bucket: this is a hub's own config file, or the standby is promoted already")
	}
	p := &Promotion{replica: r, now: h.Now}
	if err := p.readReport(ctx); err != nil {
		return nil, err
	}
	first := p.reported
	if err := r.Next().Record(ctx, replica.Planned); err != nil {
		return nil, err
	}
	if p.HubAnswers, p.obstacle, err = askHub(ctx, r.Stored); err != nil {
		return nil, err
	}
	for err == nil && p.reported.Equal(first) && retry.Sleep(ctx, replica.FollowEvery/10) { // only a new report shows that it still runs
		err = p.readReport(ctx)
	}
	return p, cmp.Or(err, ctx.Err())
}

func (p *Promotion) readReport(ctx context.Context) error {
	report, err := p.replica.ReadReport(ctx, p.now())
	switch {
	case err != nil:
		return err
	case p.now().Sub(report.At) > ReportLife:
		return errors.New("no standby has caught up in the last minute: start 'spokefs hub standby', and see 'spokefs status' there")
	case report.Error != "":
		return fmt.Errorf("the standby cannot follow the hub: %s", report.Error)
	}
	p.Groups = describeGroups(report.Groups)
	p.Warnings = report.Warnings
	for _, g := range report.Groups {
		if problem := cmp.Or(g.Damage, g.PackProblem()); problem != "" {
			p.Warnings = append(p.Warnings, problem)
		}
	}
	if report.ScrubError != "" {
		p.Warnings = append(p.Warnings, report.ScrubError)
	}
	if p.keyProblem = report.KeyProblem(); p.keyProblem != "" {
		p.Warnings = append(p.Warnings, p.keyProblem+"; put your copy beside the standby's config file, readable by its user")
	}
	p.reported = report.At
	return nil
}

// CheckHandover returns why a hub that answers should not hand over now, or nil.
func (p *Promotion) CheckHandover() error {
	if obstacle := cmp.Or(p.obstacle, p.keyProblem); obstacle != "" {
		return errors.New(obstacle)
	}
	for _, g := range p.Groups {
		if g.Damage != "" {
			return fmt.Errorf("%s; the hub repairs that within minutes", g.Damage)
		}
		if g.Missing != "" {
			return fmt.Errorf("namespace %s would be lost: %s", g.Namespace, g.Missing)
		}
		if lag := p.now().Sub(g.AsOf); lag > maxHandoverLag && !g.Complete {
			return fmt.Errorf("the standby is %v behind, and clients would wait until it has caught up", lag.Round(time.Second))
		}
	}
	return nil
}

// Run asks for the promotion, waits for it, and updates Groups. With handover the hub ships its last changes first. If ctx
// ends, the request is taken back, but a hub or a standby that has seen it goes on.
func (p *Promotion) Run(ctx context.Context, handover bool) error {
	step, next := replica.Takeover, p.replica.Next()
	if handover {
		step = replica.Handover
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelTime)
		defer cancel()
		next.Cancel(ctx, step)
	}()
	if err := next.Record(ctx, step); err != nil {
		return err
	}
	if !handover {
		return p.await(ctx)
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	patient, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	watching.Go(func() { giveUp(watchHandover(patient, next, p.now)) })
	return p.await(patient)
}

// await waits until the standby is promoted, and updates Groups.
func (p *Promotion) await(ctx context.Context) error {
	next, healthy := p.replica.Next(), p.now()
	for wait := time.Duration(0); (retry.Backoff{First: 50 * time.Millisecond, Max: time.Second / 2}).Wait(ctx, &wait); {
		if finished, _ := next.Has(ctx, replica.Finished); finished { // a failed request is repeated
			report, err := p.replica.ReadReport(ctx, p.now())
			p.Groups = describeGroups(report.Groups)
			return err
		}
		if report, _ := p.replica.ReadReport(ctx, p.now()); report.Error == "" {
			healthy = p.now()
		} else if p.now().Sub(healthy) > ReportLife {
			return fmt.Errorf("the standby cannot go on; correct this, and see 'spokefs status' there: %s", report.Error)
		}
	}
	return fmt.Errorf("the promotion may still go on; see 'spokefs status' at the standby: %w", context.Cause(ctx))
}

// AwaitHub returns nil once the promoted standby runs as the hub, and gives up after about a minute.
func (p *Promotion) AwaitHub(ctx context.Context) error {
	began := p.now()
	for answers := 0; answers < 2; { // a hub that fails to start may still answer once
		answered, err := hubbucket.AskForHub(ctx, p.replica.Stored)
		switch {
		case err != nil:
			return fmt.Errorf("the standby is promoted, but cannot be asked whether it runs: %w", err)
		case answered:
			answers++
		case p.now().Sub(began) > ReportLife:
			return errors.New("the standby is promoted, but does not run as the hub: see its log, and start it again")
		}
	}
	return nil
}
