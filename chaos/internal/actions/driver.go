package actions

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/chaos/disk"
	"supercluster/chaos/fleet"
	"supercluster/chaos/wan"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/test/testutil/operator"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

var sessionToken = regexp.MustCompile(`"session_token":\s*"([^"]+)"`)

// nodes is the size of each region.
const nodes = 3

// driver implements operator.Driver for one run.
type driver struct {
	*fleet.Fleet
	ctx    context.Context
	binary string
	// level is the feature level that a region must reach before it is used.
	level uint32
	// patience limits each wait for the regions.
	patience time.Duration
	// names has the original name of each region, by its ID and by each name that it has had.
	names       map[string]string
	invitations int
	// dir is the operator's working directory, and credentials are the flags that its commands require.
	dir         string
	credentials []string
	cuts        []operator.Action
	disks       map[string][]*disk.Disk
	// repairs has the functions that end the current fault of each region.
	repairs map[string][]func() error
	traffic traffic
}

// start starts the regions, each with its own key for secrets. A plan with traffic also gets TLS and disks that can fail.
func (d *driver) start(network *wan.WAN, plan operator.Plan) (err error) {
	common, size := procs.Place{Settings: map[string]any{}}, nodes
	if plan.Data {
		common.Settings, size = dataSettings(plan.Regions), 1
	}
	if plan.Traffic {
		if err := errors.Join(d.useTLS(&common, plan.Regions), d.mountDisks(plan)); err != nil {
			return err
		}
	}
	var sites []fleet.Site
	for _, name := range plan.Regions {
		key, path := make([]byte, 32), filepath.Join(d.dir, name)
		_, _ = rand.Read(key) // it never fails
		if err := os.WriteFile(path, base64.StdEncoding.AppendEncode(nil, key), 0o600); err != nil {
			return err
		}
		sites = append(sites, fleet.Site{Name: name, Nodes: size, Adjust: func(p *procs.Place) {
			p.TLS, p.Settings, p.Etcd, p.Vault = common.TLS, maps.Clone(common.Settings), plan.Data, plan.Data
			p.Settings["secrets"] = map[string]string{"key": path}
			if disks := d.disks[name]; disks != nil {
				p.Data = func(n int) string { return filepath.Join(disks[n].Dir, "data") }
			}
		}})
	}
	d.Fleet, err = fleet.StartSites(d.ctx, network, d.binary, sites)
	return err
}

// useTLS issues the certificates of the servers, the operator and the proxies, which all regions accept.
func (d *driver) useTLS(p *procs.Place, regions []string) error {
	for _, line := range []string{"ca", "issue node --host 127.0.0.1", "issue ops", "issue edge"} {
		if _, err := d.command(strings.Fields("tls " + line + " --out tls")...); err != nil {
			return err
		}
	}
	ca, err := os.ReadFile(d.pem("ca.pem"))
	if err != nil {
		return err
	}
	ops, err := tls.LoadX509KeyPair(d.pem("ops.pem"), d.pem("ops.key"))
	p.TLS = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{ops}, MinVersion: tls.VersionTLS13}
	p.TLS.RootCAs.AppendCertsFromPEM(ca)
	operators := []string{"ops"}
	for _, name := range regions {
		operators = append(operators, "ops@"+name)
	}
	p.Settings["tls"] = map[string]string{"cert": d.pem("node.pem"), "key": d.pem("node.key"), "client-ca": d.pem("ca.pem")}
	p.Settings["operators"], p.Settings["proxies"] = operators, []string{"edge=default"}
	d.credentials = d.credentialsOf("ops")
	return err
}

func (d *driver) pem(name string) string { return filepath.Join(d.dir, "tls", name) }

func (d *driver) credentialsOf(name string) []string {
	return []string{"--ca", d.pem("ca.pem"), "--cert", d.pem(name + ".pem"), "--key", d.pem(name + ".key")}
}

// setUp federates the regions, and sends the secret from the first to the second.
func (d *driver) setUp() error {
	for _, r := range d.Regions {
		if err := d.awaitLevel(r); err != nil {
			return err
		}
		own, err := r.API().GetFederation(d.ctx, &pb.GetFederationRequest{})
		if err != nil {
			return err
		}
		d.names[r.Name], d.names[own.GetRegion().GetId()] = r.Name, r.Name
	}
	// Join creates operator.Placements, and a placement for each other region that stays unused.
	if err := d.Join(d.ctx); err != nil {
		return err
	}
	home, receiver := d.Regions[0].Name, d.Regions[1].Name
	if _, err := d.call(home, "secret", "put", operator.Secret, "value=1", "--regions", receiver); err != nil {
		return err
	}
	return d.retry(func(context.Context) error {
		_, err := d.call(receiver, "secret", "get", operator.Secret)
		return err
	})
}

func (d *driver) awaitLevel(r *fleet.Region) error {
	return d.retry(func(ctx context.Context) error {
		r.Conns[0].ResetConnectBackoff()
		s, err := pb.NewClusterServiceClient(r.Conns[0]).GetStatus(ctx, &pb.GetStatusRequest{})
		if err == nil && s.GetFeatureLevel() < d.level {
			err = fmt.Errorf("region %s is at feature level %d", r.Name, s.GetFeatureLevel())
		}
		return err
	})
}

// retry repeats a call until it succeeds, or the patience has run out.
func (d *driver) retry(call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(d.ctx, d.patience)
	defer cancel()
	return wait.Poll(ctx, wait.NoTimeout, 200*time.Millisecond, func() error { return call(ctx) })
}

func (d *driver) region(name string) *fleet.Region {
	return d.Regions[slices.IndexFunc(d.Regions, func(r *fleet.Region) bool { return r.Name == name })]
}

// command runs the CLI without the contexts and variables of the user.
func (d *driver) command(args ...string) (string, error) {
	cmd := exec.CommandContext(d.ctx, d.binary, args...)
	cmd.Dir, cmd.Env = d.dir, []string{"HOME=" + d.dir}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return string(out), err
}

func (d *driver) call(region string, args ...string) (string, error) {
	return d.callWithin(8*time.Second, region, args...)
}

func (d *driver) callWithin(timeout time.Duration, region string, args ...string) (string, error) {
	args = append(args, d.credentials...)
	return d.command(append(args, "--server", strings.Join(d.region(region).GRPC, ","), "--timeout", timeout.String())...)
}

func (d *driver) Sleep(pause time.Duration) { lifecycle.Sleep(d.ctx, pause) }

func (d *driver) Do(a operator.Action) (operator.Result, error) {
	switch a.Verb {
	case operator.Restore, operator.Rebuild, operator.Move:
		return operator.Result{}, d.restart(d.region(a.Region), a)
	case operator.Partition, operator.CutOneWay:
		d.setCuts(append(d.cuts, a))
		return operator.Result{}, nil
	case operator.Reconnect:
		d.setCuts(nil)
		return operator.Result{}, nil
	case operator.LoseMajority, operator.Stop, operator.StallDisk, operator.FillDisk:
		return operator.Result{}, d.damage(d.region(a.Region), a)
	case operator.Recover:
		return operator.Result{}, d.recover(d.region(a.Region))
	case operator.FailInstance, operator.MendInstance:
		d.traffic.failing.Store(a.Region, a.Verb == operator.FailInstance)
		return operator.Result{}, nil
	case operator.Deny:
		if err := d.guard(a); err != nil {
			return resultOf("", err)
		}
	case operator.Invite, operator.Join:
		invite, accept := "region peer invite --out ", "region peer accept "
		if a.Verb == operator.Join {
			invite, accept = "federation invite --share default --out ", "federation join "
		}
		d.invitations++
		file := fmt.Sprint("invitation-", d.invitations)
		if _, err := d.call(a.Region, strings.Fields(invite+file)...); err != nil {
			return resultOf("", err)
		}
		return resultOf(d.call(a.Peer, strings.Fields(accept+file)...))
	case operator.Rename:
		d.names[a.Name] = a.Region
	default:
	}
	return resultOf(d.call(a.Region, append(a.Args(), "-o", "json")...))
}

var brokenCommand = regexp.MustCompile(`unknown (flag|command)|panic:`)

// resultOf interprets the output and the exit code of the CLI.
func resultOf(out string, err error) (operator.Result, error) {
	result := operator.Result{Err: err}
	if found := sessionToken.FindStringSubmatch(out); found != nil {
		result.Token = found[1]
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && !brokenCommand.MatchString(err.Error()) {
		result.Uncertain = exit.ExitCode() == status.ExitCode(fault.OutcomeUnknown) || exit.ExitCode() == status.ExitCode(fault.Deadline)
		return result, nil
	}
	return result, err
}

// restart crashes a region, replaces its data or its addresses, and starts it.
func (d *driver) restart(r *fleet.Region, a operator.Action) error {
	err := r.KillAll()
	if err == nil && a.Verb != operator.Move {
		err = r.Erase()
	}
	if err == nil && (a.Verb == operator.Move || a.NewAddresses) {
		err = r.Readdress()
	}
	for i := 0; err == nil && a.Verb == operator.Restore && i < len(r.Configs); i++ {
		_, err = d.command("backup", "restore", a.BackupDir(), "--config", r.Configs[i])
	}
	if err == nil {
		err = r.StartAll(d.ctx, "--bootstrap")
	}
	if err != nil {
		return err
	}
	return d.awaitLevel(r)
}
