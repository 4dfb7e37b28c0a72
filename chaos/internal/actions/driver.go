package actions

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/chaos/fleet"
	"supercluster/chaos/wan"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/testutil/operator"
	"supercluster/internal/testutil/procs"
	"supercluster/internal/testutil/wait"
	"supercluster/region/record"
)

var sessionToken = regexp.MustCompile(`"session_token":\s*"([^"]+)"`)

// driver implements operator.Driver for one run.
type driver struct {
	*fleet.Fleet
	ctx    context.Context
	binary string
	// names has the original name of each region, by its ID and by each name that it has had.
	names       map[string]string
	invitations int
}

// start starts the regions, each with its own key for secrets in a directory.
func (d *driver) start(network *wan.WAN, regions []string, keys string) (err error) {
	var sites []fleet.Site
	for _, name := range regions {
		key, path := make([]byte, 32), filepath.Join(keys, name)
		_, _ = rand.Read(key) // it never fails
		if err := os.WriteFile(path, base64.StdEncoding.AppendEncode(nil, key), 0o600); err != nil {
			return err
		}
		sites = append(sites, fleet.Site{Name: name, Nodes: 3, Adjust: func(p *procs.Place) {
			p.Settings = map[string]any{"secrets": map[string]string{"key": path}}
		}})
	}
	d.Fleet, err = fleet.StartSites(d.ctx, network, d.binary, sites)
	return err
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
		if err == nil && s.GetFeatureLevel() < record.FeatureLevel {
			err = fmt.Errorf("region %s is at feature level %d", r.Name, s.GetFeatureLevel())
		}
		return err
	})
}

// retry repeats a call until it succeeds, for at most a minute.
func (d *driver) retry(call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(d.ctx, time.Minute)
	defer cancel()
	return wait.Poll(ctx, wait.NoTimeout, 200*time.Millisecond, func() error { return call(ctx) })
}

func (d *driver) region(name string) *fleet.Region {
	return d.Regions[slices.IndexFunc(d.Regions, func(r *fleet.Region) bool { return r.Name == name })]
}

// command runs the CLI without the contexts and variables of the user.
func (d *driver) command(args ...string) (string, error) {
	cmd := exec.CommandContext(d.ctx, d.binary, args...)
	cmd.Dir, cmd.Env = d.Group.Dir, []string{"HOME=" + d.Group.Dir}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%w: %s", err, out)
	}
	return string(out), err
}

func (d *driver) call(region string, args ...string) (string, error) {
	return d.command(append(args, "--server", strings.Join(d.region(region).GRPC, ","), "--timeout", "8s")...)
}

func (d *driver) Sleep(pause time.Duration) { lifecycle.Sleep(d.ctx, pause) }

func (d *driver) Do(a operator.Action) (operator.Result, error) {
	switch a.Verb {
	case operator.Restore, operator.Rebuild, operator.Move:
		return operator.Result{}, d.restart(d.region(a.Region), a)
	case operator.Partition, operator.Reconnect:
		for i, x := range d.Regions {
			for _, y := range d.Regions[i+1:] {
				d.WAN.Change(x.Name, y.Name, func(l *wan.Line) { l.Cut = a.Verb == operator.Partition && (l.Cut || a.Separates(x.Name, y.Name)) })
			}
		}
		return operator.Result{}, nil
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
