package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/protocols/fuse"
)

type upCmd struct {
	output
	Data  string `help:"Directory for all state, which is kept across restarts." default:"${data}" type:"path"`
	Wan   string `help:"Simulate a slow link between hub and spoke, such as 40ms,200mbit." placeholder:"RTT,RATE"`
	NFS   string `name:"nfs" help:"Listen address for NFS and MOUNT." default:"127.0.0.1:12049"`
	S3    string `name:"s3" help:"Listen address for S3." default:"127.0.0.1:19000"`
	All   bool   `help:"Also serve SMB, SFTP, FTP and HTTP, on 127.0.0.1 at the ports 14450, 12022, 12121 and 18443. SMB is left out without root and Samba."`
	SMB   string `name:"smb" help:"Listen address for SMB." placeholder:"HOST:PORT"`
	SFTP  string `name:"sftp" help:"Listen address for SFTP." placeholder:"HOST:PORT"`
	FTP   string `name:"ftp" help:"Listen address for FTP with TLS." placeholder:"HOST:PORT"`
	HTTP  string `name:"http" help:"Listen address for the files API and WebDAV." placeholder:"HOST:PORT"`
	Hub   string `help:"Listen address of the hub." default:"127.0.0.1:17070"`
	API   string `name:"api" help:"Listen address for the console and the admin API, or 'off'. Default: 127.0.0.1:17443, or a free port if that is taken." placeholder:"HOST:PORT"`
	Mount string `help:"FUSE mount point. Default: mnt in the data directory." type:"path"`
	Debug bool   `help:"Log debug messages."`

	Import []string `help:"Show a directory's files in place, under its name. It is never written, and stays imported at later starts. Can be repeated." sep:"none" type:"path" placeholder:"DIR"`
}

// Help is shown by --help.
func (upCmd) Help() string {
	return `Runs a hub of one node that stores its content in a local directory, and a spoke that connects to it over gRPC and
TLS. They serve one namespace, "main". Stop it with Ctrl-C; the files are still there at the next start.`
}

// hubData and spokeData return the data directories of the two nodes.
func (c *upCmd) hubData() string   { return filepath.Join(c.Data, "hub") }
func (c *upCmd) spokeData() string { return filepath.Join(c.Data, "spoke") }

// Run implements the command.
func (c *upCmd) Run(ctx context.Context) error {
	level := slog.LevelWarn
	if c.Debug {
		level = slog.LevelDebug
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
	// The spoke's mounts may keep a killed process alive, which has the hub's folder, too.
	if err := node.Reclaim(c.spokeData(), log); err != nil {
		return err
	}
	imported, err := c.importDirs()
	if err != nil {
		return err
	}
	hc := &config.Hub{Data: c.hubData(), Listen: c.Hub, ImportDirs: imported}
	if host, port, err := net.SplitHostPort(c.Hub); err == nil && port != "0" && (host == "" || net.ParseIP(host).IsUnspecified()) {
		hc.Advertise = net.JoinHostPort("127.0.0.1", port) // the only spoke runs here
	}
	run := func(api string) error {
		if api != "off" {
			hc.API.Listen = api
		}
		return serve(ctx, config.Config{Hub: hc.WithDefaults()}, "", log, func(hub *node.Process) error {
			if err := prepare(ctx, hub, c.spokeData()); err != nil {
				return unlessStopped(ctx, err)
			}
			if err := c.startImport(ctx, hub, imported); err != nil {
				return unlessStopped(ctx, err)
			}
			return c.spoke(ctx, hub, log)
		})
	}
	err = run(cmp.Or(c.API, upAPI))
	if failed, ok := errors.AsType[*net.OpError](err); ok && c.API == "" && failed.Op == "listen" && fmt.Sprint(failed.Addr) == upAPI {
		return run("127.0.0.1:0")
	}
	return err
}

// unlessStopped returns the error of a step of the start. A stop that was asked for is no failure.
func unlessStopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// upAPI is where an `up` serves the console by default.
const upAPI = "127.0.0.1:17443"

// prepare creates the namespace and joins the spoke, unless an earlier run has.
func prepare(ctx context.Context, hub *node.Process, spokeData string) error {
	err := hub.CreateNamespace(ctx, "main")
	if err != nil && !errors.Is(err, fabric.Exist) {
		return err
	}
	created := err == nil
	portals, err := hub.Portals(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(portals, func(p system.Portal) bool { return p.Name == "main" }) { // else it keeps its options
		if err := hub.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/", NoRootSquash: true}); err != nil {
			return err
		}
	}
	if created {
		if err := hub.SetSchedule(ctx, admin.DefaultSchedule("main")); err != nil {
			return err
		}
		noteDefaultSchedule("main")
		if err := hub.SetAccess(ctx, admin.Access{Portal: "main", Path: "/", Mode: openRoot}); err != nil {
			return err
		}
	}
	if _, err := os.Stat(filepath.Join(spokeData, "hub")); err == nil {
		return nil
	}
	t, err := hub.Token(ctx, admin.Join{Spoke: "up-spoke", Grants: []system.Grant{{Namespace: "main"}}, TTL: time.Minute, Uses: 1})
	if err != nil {
		return err
	}
	return spokenode.Join(ctx, spokeData, t, node.Host(slog.Default()))
}

// spoke runs the spoke until ctx ends.
func (c *upCmd) spoke(ctx context.Context, hub *node.Process, log *slog.Logger) error {
	key, err := c.key(ctx, hub)
	if err != nil {
		return unlessStopped(ctx, err)
	}
	sc := &config.Spoke{Data: c.spokeData(), Wan: c.Wan, NFS: config.NFS{Listen: c.NFS}, S3: config.S3{Listen: c.S3}}
	noSMB := c.addProtocols(sc)
	user, err := c.user(ctx, hub, sc)
	if err != nil {
		return unlessStopped(ctx, err)
	}
	status, err := hub.Status(ctx)
	if err != nil {
		return unlessStopped(ctx, err)
	}
	for _, e := range status.Endpoints {
		if e.Protocol == "hub" { // it may differ from the address at which the spoke joined
			sc.Hub = e.Address
		}
	}
	noFUSE := fuse.Available()
	if noFUSE == nil {
		dir := c.Mount
		if dir == "" {
			dir = filepath.Join(c.Data, "mnt")
		}
		sc.FUSE = []config.FUSEMount{{Portal: "main", Dir: dir}}
	}
	return serve(ctx, config.Config{Spoke: sc.WithDefaults()}, "", log, func(p *node.Process) error {
		s, err := p.Status(ctx)
		if err != nil {
			return unlessStopped(ctx, err)
		}
		up := object{"ready": true, "data": c.Data, "endpoints": s.Endpoints, "access_key_id": key.Access, "secret_access_key": key.Secret}
		if user.password != "" {
			up["user"], up["password"], up["smb_password"] = upUserName, user.password, user.smbPassword
		}
		var link admin.SignInLink
		if c.API != "off" {
			if link, err = hub.CreateSignInLink(ctx, admin.SignInLinkRequest{}); err != nil {
				return unlessStopped(ctx, err)
			}
			up["console"] = link.URL
		}
		return c.show(up, func() { c.printUsage(s, key, user, link, noFUSE, noSMB) })
	})
}

// key returns the S3 key of an `up`, created once and kept in its data directory. One that was removed stays removed.
func (c *upCmd) key(ctx context.Context, hub *node.Process) (system.Key, error) {
	file := filepath.Join(c.Data, "s3-key")
	p, _ := os.ReadFile(file) // none at the first start
	if f := strings.Fields(string(p)); len(f) == 2 {
		keys, err := hub.Keys(ctx)
		if err != nil || slices.ContainsFunc(keys, func(k system.Key) bool { return k.Access == f[0] }) {
			return system.Key{Access: f[0], Secret: f[1]}, err
		}
		notef("the hub does not know the S3 key in %s; replacing it with a new one", file)
	}
	k := newKey()
	if err := os.WriteFile(file, []byte(k.Access+"\n"+k.Secret+"\n"), 0o600); err != nil {
		return k, err
	}
	return k, hub.SetKey(ctx, k)
}

// printUsage prints how to reach each protocol.
func (c *upCmd) printUsage(s admin.Status, key system.Key, user upUser, link admin.SignInLink, noFUSE, noSMB error) {
	printLine("spokefs is up: a hub and a spoke in one process.")
	for _, e := range s.Endpoints {
		switch e.Protocol {
		case "fuse":
			printf("  FUSE   mounted on %s\n", e.Address)
		case "nfs":
			_, port, _ := strings.Cut(e.Address, ":")
			printf("  NFS    mount -t nfs -o port=%s 127.0.0.1:/main DIR\n", port)
		case "s3":
			printf("  S3     %s, bucket main\n         AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s\n", e.Address, key.Access, key.Secret)
		default:
			user.printUsage(e, c.spokeData())
		}
	}
	if noFUSE != nil {
		printf("  FUSE   unavailable: %v\n", noFUSE)
	}
	if noSMB != nil {
		printf("  SMB    unavailable: %v\n", noSMB)
	}
	socket := ""
	if c.Data != filepath.Clean(defaultData()) || os.Getenv("SPOKEFS_SOCKET") != "" {
		socket = " --socket " + c.Data
	}
	if link.URL != "" {
		printf("  web    %s\n", link.URL)
		printf("         The link signs in to the console once; 'spokefs console%s' prints another.\n", socket)
		printf("         The browser will warn about the hub's own certificate.\n")
	}
	for _, dir := range c.Import {
		printf("  import %s appears as /%s; 'spokefs imports main%s' shows the progress\n", dir, filepath.Base(dir), socket)
	}
	printf("  status spokefs status%s\n", socket)
	printf("  admin  spokefs portal list%s\n", socket)
	printLine("Stop it with Ctrl-C; state stays in", c.Data)
}
