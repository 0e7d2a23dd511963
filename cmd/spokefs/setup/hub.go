package setup

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/crypt"
	"github.com/spokefs/spokefs/storage/pack"
)

// HubOptions describes a hub node. Only Layout and Bucket are required.
type HubOptions struct {
	Layout
	// Name defaults to the machine's host name.
	Name string
	// Address is the host of the addresses below. It defaults to the host of Listen, or to the machine's only address.
	Address                    string
	Listen, Advertise, Cluster string
	// API is the address of the admin API, or "off".
	API string

	// Bucket is a URL such as s3://BUCKET/PREFIX, or a directory.
	Bucket, Endpoint, Region string
	// Credentials and MasterKey are files to copy. Without Credentials, those in the environment are saved.
	Credentials, MasterKey string
	// Encrypt generates a master key, unless MasterKey names one.
	Encrypt bool
	// Service means that systemd will run the node, without this process's environment and home directory.
	Service bool
}

// InitHub prepares the first node of a new hub.
func InitHub(ctx context.Context, o HubOptions, h host.Host) (*Result, error) {
	return prepareHub(ctx, o, "hub init", h, func(cfg config.Hub) error { return adviseOnBucket(checkUnused(ctx, cfg, h)) })
}

// JoinHub prepares a further node, and adds it to the hub that issued the token.
func JoinHub(ctx context.Context, o HubOptions, token string, h host.Host) (*Result, error) {
	return prepareHub(ctx, o, "hub join", h, func(cfg config.Hub) error {
		// A node that joined without the master key would count towards the majority, and could never start.
		if _, err := hubnode.Backups(ctx, cfg, h); err != nil {
			return fmt.Errorf("%w\nGive this node the same --bucket, --endpoint and --master-key as the first", adviseOnBucket(err))
		}
		err := hubnode.Join(ctx, cfg, token, h)
		if fabric.CodeOf(err) == fabric.Exist {
			return fmt.Errorf("the hub already has a node called %s: choose another name with --name. "+
				"If this machine replaces that node, first run 'spokefs hub remove %[1]s' at the hub", cfg.Name)
		}
		return err
	})
}

func prepareHub(ctx context.Context, o HubOptions, command string, h host.Host, finish func(config.Hub) error) (_ *Result, err error) {
	if err := o.checkNoConfig(); err != nil {
		return nil, err
	}
	for _, marker := range []string{"node", "cluster"} {
		if _, err := os.Stat(filepath.Join(o.Data, marker)); err == nil {
			return nil, fmt.Errorf("%s already holds a hub node: start it with its config file, or choose another --data", o.Data)
		}
	}
	hostname, _ := os.Hostname() // without one, --name is required
	if o, err = o.complete(hostname, h.Addrs()); err != nil {
		return nil, err
	}
	bucket, err := parseBucket(o.Bucket, o.Endpoint, o.Region)
	if err != nil {
		return nil, err
	}
	r := &Result{Layout: o.Layout}
	for _, dir := range []string{o.Data, bucket.Path} {
		if dir != "" && isUnused(dir) {
			r.newDirs = append(r.newDirs, dir)
		}
	}
	defer func() {
		if err != nil {
			r.undo()
		}
	}()
	if bucket.Remote() {
		file := o.Credentials
		if bucket.Kind == "gcs" {
			file = cmp.Or(file, os.Getenv("GOOGLE_APPLICATION_CREDENTIALS"))
		}
		text := credentialsFromEnv(bucket.Kind, os.Getenv)
		if bucket.Kind == "s3" && file == "" && text != "" && os.Getenv("AWS_SECRET_ACCESS_KEY") == "" {
			return nil, errors.New("AWS_ACCESS_KEY_ID is set without AWS_SECRET_ACCESS_KEY: set both, or pass --credentials")
		}
		if text == "" && o.Service {
			text = credentialsFromHome(ctx, bucket.Kind)
		}
		if bucket.Credentials, err = r.saveSecret("credentials", file, text); err != nil {
			return nil, err
		}
	}
	newKey := ""
	if o.Encrypt {
		newKey = hex.EncodeToString(h.RandomBytes("master key", 32)) + "\n"
	}
	keyFile, err := r.saveSecret("master-key", o.MasterKey, newKey)
	if err != nil {
		return nil, err
	}
	confined := o.Service && bucket.Remote()
	var environment []string
	if confined {
		if environment, err = r.saveEnvironment(); err != nil {
			return nil, err
		}
	}
	cache := ""
	if bucket.Remote() {
		cache = cacheSetting(freeSpace(o.Data) / hubCacheShare)
	}
	d := newDocument(command)
	d.table("[hub]", "name", o.Name, "data", o.Data, "listen", o.Listen, "advertise", o.Advertise, "cluster", o.Cluster, "cache", cache)
	d.table("[hub.bucket]", "kind", bucket.Kind, "path", bucket.Path, "endpoint", bucket.Endpoint, "region", bucket.Region,
		"bucket", bucket.Bucket, "prefix", bucket.Prefix, "credentials", bucket.Credentials)
	d.table("[hub.api]", "listen", o.API)
	d.table("[hub.encryption]", "key_file", keyFile)
	if err := r.createConfig(d.String()); err != nil {
		return nil, err
	}
	if err := checkStartable(o.Data, r.Settings); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(o.Data), 0o755); err != nil { // a service's user must be able to pass through it
		return nil, err
	}
	if !confined {
		return r, finish(*r.Settings.Hub)
	}
	err = asService(environment, func() error { return finish(*r.Settings.Hub) })
	if bucket.Credentials == "" && (errors.Is(err, storage.ErrUnavailable) || errors.Is(err, storage.ErrDenied)) {
		err = fmt.Errorf("%w\nThe hub's service cannot use your login: pass --credentials, or give this machine a role on the bucket", err)
	}
	return r, err
}

var (
	validName  = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$`)
	notInAName = regexp.MustCompile(`[^a-z0-9]+`)
)

// The default ports.
const (
	listenPort  = "7070"
	clusterPort = "7071"
	apiPort     = "7443"
)

// CheckName checks the name of a hub node or a namespace, which the hub would refuse only after the set-up.
func CheckName(flag, name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("%s must be 3 to 63 characters from a-z, 0-9 and -, got %q", flag, name)
	}
	return nil
}

// complete fills in the name and the addresses.
func (o HubOptions) complete(hostname string, machine []netip.Addr) (HubOptions, error) {
	if o.Name == "" {
		short, _, _ := strings.Cut(strings.ToLower(hostname), ".")
		if o.Name = strings.Trim(notInAName.ReplaceAllString(short, "-"), "-"); len(o.Name) < 3 {
			o.Name = "hub-" + o.Name
		}
	}
	if err := CheckName("--name", o.Name); err != nil {
		return o, err
	}
	if _, _, err := net.SplitHostPort(o.Address); err == nil {
		return o, fmt.Errorf("--address must be a host without a port, got %q; --listen and --cluster choose the ports", o.Address)
	}
	o.Address = strings.Trim(o.Address, "[]")
	if isWildcard(o.Address) && o.Address != "" {
		return o, fmt.Errorf("--address must be one that other machines can dial, got %q; to listen on all, add --listen :7070", o.Address)
	}
	if host, _, err := net.SplitHostPort(o.Listen); err == nil && !isWildcard(host) {
		o.Address = cmp.Or(o.Address, host)
	}
	if o.Address == "" {
		if v4 := slices.DeleteFunc(slices.Clone(machine), netip.Addr.Is6); len(v4) > 0 {
			machine = v4
		}
		if len(machine) != 1 {
			return o, fmt.Errorf("this machine has the addresses %v: pass the one that other machines dial in --address", machine)
		}
		o.Address = machine[0].String()
	}
	o.Listen = cmp.Or(o.Listen, net.JoinHostPort(o.Address, listenPort))
	o.Cluster = cmp.Or(o.Cluster, net.JoinHostPort(o.Address, clusterPort))
	if host, _, err := net.SplitHostPort(o.Listen); err == nil { // it listens where spokes are accepted
		o.API = cmp.Or(o.API, net.JoinHostPort(host, apiPort))
	}
	if strings.EqualFold(o.API, "off") {
		o.API = ""
	}
	// What other machines are told must not be a wildcard.
	if host, port, err := net.SplitHostPort(o.Listen); err == nil && isWildcard(host) {
		o.Advertise = cmp.Or(o.Advertise, net.JoinHostPort(o.Address, port))
	}
	if host, port, err := net.SplitHostPort(o.Cluster); err == nil && isWildcard(host) {
		o.Cluster = net.JoinHostPort(o.Address, port)
	}
	return o, nil
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// parseBucket accepts a bucket's URL, or a directory. A bare word is refused, because it could be either.
func parseBucket(location, endpoint, region string) (config.Bucket, error) {
	l, inCloud := storage.ParseLocation(strings.TrimSpace(location))
	scheme, _, _ := strings.Cut(location, ":")
	_, mistyped := storage.ParseLocation(scheme + "://bucket")
	switch {
	case inCloud:
		if u, err := url.Parse(endpoint); err == nil && u.User != nil {
			return config.Bucket{}, errors.New("--endpoint must not contain a user or a password: use --credentials")
		}
		if l.Kind != "s3" { // the flags have their defaults from AWS's variables
			if region = ""; endpoint == os.Getenv("AWS_ENDPOINT_URL_S3") || endpoint == os.Getenv("AWS_ENDPOINT_URL") {
				endpoint = ""
			}
		}
		return config.Bucket{Kind: l.Kind, Bucket: l.Bucket, Prefix: strings.Trim(l.Prefix, "/"), Endpoint: endpoint, Region: region}, nil
	case !mistyped && !strings.Contains(location, "://") && strings.Contains(location, "/"):
		path, err := config.ExpandHome(location)
		if err == nil {
			path, err = filepath.Abs(path)
		}
		return config.Bucket{Kind: "folder", Path: path}, err
	}
	return config.Bucket{}, fmt.Errorf("--bucket must be %s, or the path of a directory, got %q; a server's URL goes in --endpoint",
		storage.LocationForms, location)
}

// credentialsFromEnv returns the text of a credentials file, or "" if the environment has no credentials.
func credentialsFromEnv(kind string, getenv func(string) string) (text string) {
	var names []string
	switch {
	case kind == "s3" && getenv("AWS_ACCESS_KEY_ID") != "":
		names = []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"}
	case kind == "azure" && getenv("AZURE_STORAGE_CONNECTION_STRING")+getenv("AZURE_STORAGE_KEY")+getenv("AZURE_STORAGE_SAS_TOKEN") != "":
		names = []string{"AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_CONNECTION_STRING", "AZURE_STORAGE_KEY", "AZURE_STORAGE_SAS_TOKEN"}
	}
	for _, name := range names {
		if value := getenv(name); value != "" {
			text += name + "=" + value + "\n"
		}
	}
	return text
}

// saveSecret copies a file, or else writes a text, next to the config file. It returns the path, or "" if there is
// neither. A file that is already in that place is used as it is.
func (r *Result) saveSecret(kind, from, text string) (string, error) {
	path := r.secretFile(kind)
	if from == path {
		return path, nil
	}
	if from != "" {
		content, err := os.ReadFile(from)
		if err != nil {
			return "", err
		}
		if text = string(content); text == "" {
			return "", fmt.Errorf("%s is empty", from)
		}
	}
	if text == "" {
		return "", nil
	}
	return path, r.create(path, text, 0o600)
}

// checkUnused fails for a bucket that a new hub could not use.
func checkUnused(ctx context.Context, cfg config.Hub, h host.Host) error {
	if cfg.Encryption.KeyFile != "" {
		if _, _, err := crypt.MasterKeys(cfg.Encryption.MasterKeys).Wrap(ctx, make([]byte, 32), "test"); err != nil {
			return fmt.Errorf("--master-key: %w", err)
		}
	}
	b, err := h.OpenBucket(ctx, cfg.Bucket)
	if err != nil {
		return err
	}
	switch _, err := pack.OwnerOf(ctx, b); {
	case err == nil:
		return errors.New("the bucket already belongs to a hub: choose another prefix, add this node with 'spokefs hub join', " +
			"or rebuild a lost hub with 'spokefs hub restore'")
	case !errors.Is(err, storage.ErrNotExist):
		return err
	}
	// A HEAD request cannot tell a missing object from a missing bucket, but a PUT can.
	probe := "claims/probe-" + hex.EncodeToString(h.RandomBytes("probe", 16))
	if err := b.Put(ctx, probe, []byte("init\n")); err != nil {
		return err
	}
	return b.Delete(ctx, probe)
}
