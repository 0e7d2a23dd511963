package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/cmd/spokefs/setup"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// newNode has the flags of the commands that set up a node.
type newNode struct {
	logging
	output
	Config     string `type:"path" placeholder:"FILE" help:"The config file to write; it must not exist. Default: hub.toml or spoke.toml in /etc/spokefs for root, and in ~/.config/spokefs for other users."`
	Data       string `type:"path" placeholder:"DIR" help:"The node's data directory. Default: hub or spoke in /var/lib/spokefs for root, and in ~/.local/state/spokefs for other users."`
	Foreground bool   `xor:"start" help:"Run the node in this process, even if it could run as a systemd service."`
	NoStart    bool   `xor:"start" help:"Set the node up, but do not start it."`
}

const startHelp = `If a spokefs package is installed, and root runs this without --config under systemd, the node is enabled and
started as a service. Otherwise it runs in the foreground until it is interrupted. An existing config file is never
replaced.`

func (c *newNode) layout(r setup.Role) setup.Layout {
	return setup.DefaultLayout(r).With(c.Config, c.Data)
}

// nextStep is a command that the user may want to run after a set-up.
type nextStep struct {
	Purpose string `json:"purpose"`
	Command string `json:"command"`
}

// adminCommand returns a command line for the new node, with --socket unless the node is found without.
func adminCommand(r *setup.Result, args ...string) string {
	if r.Data != setup.DefaultLayout(r.Role).Data || os.Getenv("SPOKEFS_SOCKET") != "" {
		args = append(args, "--socket", r.Data)
	}
	return setup.Command(args...)
}

// start starts a node that was set up, calls firstRun once it serves, and prints what to do next.
func (c *newNode) start(ctx context.Context, r *setup.Result, firstRun func() error, next []nextStep) error {
	for _, file := range r.Written {
		notef("wrote %s", file)
	}
	if c.NoStart {
		return c.report(r, nil, "", slices.Insert(next, 0, nextStep{"start the node", r.RunCommand()}))
	}
	serving := func(service string, restart nextStep) error {
		if err := firstRun(); err != nil {
			return err
		}
		if err := handOverRecoveryKey(r.Settings.Hub); err != nil {
			return err
		}
		s, err := admin.Dial(socketOf(r.Data)).Status(ctx)
		if err != nil {
			return err
		}
		for _, e := range s.Endpoints {
			if e.Protocol == "api" { // its note is the certificate's fingerprint
				next = append(next, nextStep{
					"sign in from another machine, with an API token", setup.Command("login", e.Address, "--fingerprint", e.Note),
				})
			}
		}
		if len(s.RefusingMounts) > 0 {
			return errors.New(s.RefusingMounts[0])
		}
		return c.report(r, &s, service, append(next, restart))
	}
	if c.Foreground || !r.HasService() {
		err := serve(ctx, r.Settings, r.Config, c.logger(), func(*node.Process) error {
			return serving("", nextStep{"start the node again after it was stopped", r.RunCommand()})
		})
		if err != nil {
			return fmt.Errorf("%w\nThe node is set up; start it again with: %s", err, r.RunCommand())
		}
		return nil
	}
	if err := withBar("starting", func() error { return r.StartService(ctx) }); err != nil {
		return err
	}
	return serving(r.Role.Unit(), nextStep{"read the node's log", "journalctl -u " + r.Role.Unit()})
}

// report prints the outcome of a set-up. s is nil if the node was not started.
func (c *newNode) report(r *setup.Result, s *admin.Status, service string, next []nextStep) error {
	var endpoints []admin.Endpoint
	if s != nil {
		endpoints = s.Endpoints
	}
	doc := object{"ready": s != nil, "config": r.Config, "data": r.Data, "service": service, "endpoints": orEmpty(endpoints), "next": next}
	return c.show(doc, func() {
		printEndpoints(endpoints)
		printf("\nWhat to do next:\n")
		for _, step := range next {
			printf("\n  # %s\n  %s\n", step.Purpose, step.Command)
		}
		if service != "" {
			printf("\nThe node runs as %s, and starts at boot.\n", service)
		} else if s != nil {
			printf("\nThe node runs in this terminal until Ctrl-C.\nready\n")
		}
	})
}

// newHubNode has the flags that 'hub init' and 'hub join' share.
type newHubNode struct {
	Bucket      string `required:"" placeholder:"URL" help:"s3://BUCKET, gs://BUCKET or az://CONTAINER, optionally with /PREFIX. The bucket must exist. For a trial, the path of a directory."`
	Endpoint    string `placeholder:"URL" env:"AWS_ENDPOINT_URL_S3,AWS_ENDPOINT_URL" help:"The server; for Azure, https://ACCOUNT.blob.core.windows.net. Default: the cloud's own."`
	Region      string `env:"AWS_REGION,AWS_DEFAULT_REGION" help:"The bucket's region. Default: the one that the server names."`
	Credentials string `type:"existingfile" placeholder:"FILE" help:"A file with the bucket's credentials, which is copied next to the config file. Default: those in the cloud's usual environment variables are saved there, or for a service the key of your AWS profile or gcloud login; without those, the node uses the machine's identity, such as an instance role."`
	MasterKey   string `type:"existingfile" placeholder:"FILE" help:"A file with the key that encrypts the bucket, which is copied next to the config file."`

	Name      string `help:"This node's name in the hub. Default: the host name."`
	Address   string `placeholder:"HOST" help:"The address at which other machines reach this one. Default: the host of --listen, or else the machine's only address."`
	Listen    string `placeholder:"HOST:PORT" help:"Where the node accepts spokes. Default: port 7070 of --address."`
	Advertise string `placeholder:"HOST:PORT" help:"What spokes dial, if that is not --listen, as behind NAT."`
	Cluster   string `placeholder:"HOST:PORT" help:"Where the node accepts the hub's other nodes. Default: port 7071 of --address."`
	API       string `name:"api" placeholder:"HOST:PORT" help:"Where the node serves the admin API over TLS, or 'off'. Default: port 7443 of --listen's host."`
	newNode
}

func (c *newHubNode) options() setup.HubOptions {
	if c.Credentials == "" && os.Getenv("AWS_SESSION_TOKEN") != "" {
		notef("the credentials in the environment are temporary: replace the saved ones before they expire")
	}
	return setup.HubOptions{
		Layout: c.layout(setup.Hub), Name: c.Name, Address: c.Address,
		Listen: c.Listen, Advertise: c.Advertise, Cluster: c.Cluster, API: c.API,
		Bucket: c.Bucket, Endpoint: c.Endpoint, Region: c.Region, Credentials: c.Credentials, MasterKey: c.MasterKey,
		Service: !c.Foreground && c.layout(setup.Hub).HasService(),
	}
}

type hubInit struct {
	newHubNode
	Namespace string `default:"main" help:"The first namespace, which is created with a portal of the same name once the node runs. --no-start prints the command for that."`
	Encrypt   bool   `help:"Encrypt the bucket with a new master key. This cannot be turned on later."`
}

// Help is shown by --help.
func (*hubInit) Help() string {
	return `Checks the bucket, writes the config file, starts the node, creates a namespace, and prints the commands that add
more hub nodes and spokes.

  spokefs hub init --bucket s3://my-bucket

` + startHelp
}

// Run implements the command.
func (c *hubInit) Run(ctx context.Context) error {
	if err := setup.CheckName("--namespace", c.Namespace); err != nil {
		return err
	}
	o := c.options()
	o.Encrypt = c.Encrypt
	r, err := setup.InitHub(ctx, o, node.Host(c.logger()))
	if err != nil {
		return err
	}
	if file := r.Settings.Hub.Encryption.KeyFile; file != "" {
		notef("keep a copy of %s away from this machine: without it, nothing in the bucket can be read", file)
	}
	createNamespace := func() error {
		return (&namespaceCreate{Socket: r.Data, Name: c.Namespace}).Run(ctx)
	}
	return c.start(ctx, r, createNamespace, c.nextSteps(r))
}

func (c *hubInit) nextSteps(r *setup.Result) (next []nextStep) {
	if c.NoStart {
		next = append(next, nextStep{"create a namespace", adminCommand(r, "namespace", "create", c.Namespace)})
	}
	join := []string{"hub", "join", "TOKEN", "--bucket", c.Bucket}
	needs := "the bucket's credentials"
	if b := r.Settings.Hub.Bucket; b.Endpoint != "" {
		join = append(join, "--endpoint", b.Endpoint)
	}
	if file := r.Settings.Hub.Encryption.KeyFile; file != "" {
		join, needs = append(join, "--master-key", "KEYFILE"), needs+" and a copy of "+file
	}
	next = append(next,
		nextStep{"add a spoke: create a token here", adminCommand(r, "spoke", "token", "SITE", "--namespace", c.Namespace)},
		nextStep{"and use it on the spoke's machine", setup.Command("spoke", "join", "TOKEN", "--mount", c.Namespace+"=/mnt/"+c.Namespace)},
		nextStep{"survive the loss of this machine with two more hub nodes: create a token here for each", adminCommand(r, "hub", "token")},
		nextStep{"and use it on that machine, with " + needs, setup.Command(join...)},
	)
	if r.Settings.Hub.API.Listen != "" {
		next = append(next,
			nextStep{"open the web console: this prints a link that signs you in", adminCommand(r, "console")},
			nextStep{
				"manage the hub from other machines: create the first admin here",
				adminCommand(r, "user", "create", "NAME", "--role", "admin"),
			},
			nextStep{"and an API token for that admin", adminCommand(r, "token", "create", "laptop", "--user", "NAME")},
		)
	}
	return next
}

type hubJoin struct {
	Token string `arg:"" help:"The token that 'spokefs hub token' printed at a node of the hub."`
	newHubNode
}

// Help is shown by --help.
func (*hubJoin) Help() string {
	return `Writes the config file, joins the hub and starts the node. It needs the same bucket as the hub's other nodes.

  spokefs hub join TOKEN --bucket s3://my-bucket

` + startHelp
}

// Run implements the command.
func (c *hubJoin) Run(ctx context.Context) error {
	r, err := setup.JoinHub(ctx, c.options(), c.Token, node.Host(c.logger()))
	if err != nil {
		return err
	}
	return c.start(ctx, r, func() error { return nil }, []nextStep{
		{"see the hub's nodes; it takes three to survive the loss of one", adminCommand(r, "hub", "nodes")},
	})
}

type spokeJoin struct {
	Token   string      `arg:"" optional:"" help:"The token that 'spokefs spoke token' printed at the hub."`
	Mount   []string    `sep:"none" placeholder:"[PORTAL=]DIR" help:"Mount a portal here. PORTAL may be left out if the spoke has only one. May be repeated."`
	NFS     string      `name:"nfs" placeholder:"HOST:PORT" help:"Serve NFS on this address, such as :2049."`
	S3      string      `name:"s3" placeholder:"HOST:PORT" help:"Serve S3 on this address, such as 127.0.0.1:9000."`
	Cache   config.Size `placeholder:"SIZE" help:"Size of the cache on disk. Default: half of the free space, from 10GiB to 4TiB."`
	Encrypt bool        `help:"Encrypt the cache and the journal, with a key that the hub hands out at each start."`

	TokenFile string `type:"path" placeholder:"FILE" help:"Take the token from this file, and wait for the file and the hub. Needs --data, and only stores the certificate."`
	newNode
}

// Help is shown by --help.
func (*spokeJoin) Help() string {
	return `Exchanges the token for a certificate, writes the config file and starts the node.

  spokefs spoke join TOKEN --mount /mnt/data

` + startHelp + `

With --data and no other flag that configures or starts the node, it only stores the certificate there. Use that with
a config file of your own, or for a node that was away too long: it keeps its name and its journal.

With --token-file, the command can run before each start of a node, for example in an init container. A node that
has joined uses the token again only if its certificate has expired.`
}

// Run implements the command.
func (c *spokeJoin) Run(ctx context.Context) error {
	dataOnly := c.Data != "" && len(c.Mount) == 0 && c.NFS+c.S3+c.Config == "" &&
		c.Cache.Bytes == 0 && !c.Encrypt && !c.Foreground && !c.NoStart
	switch {
	case (c.Token == "") == (c.TokenFile == ""):
		return errors.New("give either a token or --token-file")
	case c.TokenFile != "" && !dataOnly:
		return errors.New("--token-file needs --data, and excludes the flags that configure or start the node")
	case c.TokenFile != "":
		return c.done(setup.PrepareSpoke(ctx, c.Data, c.TokenFile, node.Host(c.logger())))
	case dataOnly:
		return c.joinOnly(ctx)
	}
	if len(c.Mount) > 0 && !c.NoStart {
		if err := fuse.Available(); err != nil {
			return fmt.Errorf("--mount: %w; run 'spokefs doctor', or use --nfs", err)
		}
	}
	o := setup.SpokeOptions{Layout: c.layout(setup.Spoke), Mounts: c.Mount, NFS: c.NFS, S3: c.S3, Cache: c.Cache, Encrypt: c.Encrypt}
	o.Service = !c.Foreground && o.HasService()
	r, err := setup.JoinSpoke(ctx, o, c.Token, node.Host(c.logger()))
	if err != nil {
		return err
	}
	next := []nextStep{
		{"see the node's state", adminCommand(r, "status")},
		{"check this machine's settings", setup.Command("doctor", r.Config)},
	}
	if len(c.Mount) == 0 {
		next = append(next, nextStep{"mount a portal", setup.Command("mount", "PORTAL", "DIR", "--data", r.Data)})
	}
	return c.start(ctx, r, func() error { return nil }, next)
}

func (c *spokeJoin) joinOnly(ctx context.Context) error {
	if err := spokenode.Join(ctx, c.Data, c.Token, node.Host(slog.Default())); err != nil {
		return err
	}
	return c.show(object{"data": c.Data}, func() {
		printf("joined; now run 'spokefs spoke run FILE' with data = %q in the file's [spoke] table\n", c.Data)
	})
}
