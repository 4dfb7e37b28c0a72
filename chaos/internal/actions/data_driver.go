package actions

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/chaos/fleet"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/operator"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
	"supercluster/upgrade/floor"
)

// dataDriver implements operator.DataDriver for regions of one server.
type dataDriver struct {
	*driver
	sites map[string]*site
	// writes counts the writes, to use each API in turn and to give each request its own ID.
	writes int
}

// site has the clients of a region.
type site struct {
	*fleet.Region
	native, etcd *grpc.ClientConn
	web          *http.Client
	// token is for Vault's API, which accepts no caller without one.
	token string
}

func dataSettings(regions []string) map[string]any {
	var operators []string
	for _, name := range regions {
		operators = append(operators, "*@"+name)
	}
	return map[string]any{"federation": map[string]any{"host-group": true}, "operators": operators}
}

func runData(base *driver, plan operator.Plan) error {
	base.level = floor.Level // the binary may be the previous release
	d := &dataDriver{driver: base, sites: map[string]*site{}}
	defer d.disconnect()
	if err := d.setUp(); err != nil {
		return fmt.Errorf("cannot federate the regions: %w\n%s", err, d.logs())
	}
	if failure := operator.RunData(d.ctx, plan, d, d.patience); failure != nil {
		return fmt.Errorf("%s\n%s", failure, d.logs())
	}
	return nil
}

// disconnect closes the clients, and kills the servers because their data is not needed.
func (d *dataDriver) disconnect() {
	for _, s := range d.sites {
		s.web.CloseIdleConnections()
		_ = errors.Join(s.etcd.Close(), s.KillAll())
	}
}

func (d *dataDriver) setUp() error {
	for _, r := range d.Regions {
		etcd, err := procs.Dial(r.Etcd[0], 1)
		if err != nil {
			return err
		}
		s := &site{Region: r, native: r.Conns[0], etcd: etcd[0], web: &http.Client{Transport: &http.Transport{}}}
		d.sites[r.Name] = s
		if err := d.awaitLevel(r); err != nil {
			return err
		}
	}
	if err := d.JoinMembers(d.ctx); err != nil {
		return err
	}
	home := d.sites[d.Regions[0].Name]
	if _, err := d.insist(home.Name, true, "namespace", "federate", "default", "--home", home.Name); err != nil {
		return err
	}
	for _, s := range d.sites {
		if err := d.retry(s.createToken); err != nil {
			return err
		}
	}
	err := d.retry(func(ctx context.Context) error {
		_, err := home.request(ctx, "vault", http.MethodPost, "/v1/sys/mounts/transit", `{"type": "transit"}`)
		return err
	})
	if err != nil {
		return err
	}
	return d.settle()
}

func (s *site) createToken(ctx context.Context) error {
	if s.token == "" {
		created, err := pb.NewRBACServiceClient(s.native).CreateToken(ctx, &pb.CreateTokenRequest{Name: "vault"})
		if err != nil {
			return err
		}
		s.token = created.GetSecret()
	}
	binding := &pb.Binding{Name: "vault", Roles: []string{"admin"}, Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: "vault"}}}}
	request := &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Binding{Binding: binding}}}
	_, err := pb.NewResourceServiceClient(s.native).PutResource(ctx, request)
	return err
}

func (d *dataDriver) Do(a operator.Action) (result operator.Result, err error) {
	s := d.sites[a.Region]
	switch a.Verb {
	case operator.Restore:
		err = d.restart(s.Region, a)
	case operator.Crash:
		if err = s.KillAll(); err == nil {
			err = s.StartAll(d.ctx)
		}
	case operator.TakeImage:
		return result, d.takeImage(s, a.Name)
	case operator.RestoreImage:
		err = d.restoreImages(a.Name, s)
	case operator.RestoreGroup:
		err = d.restoreGroup(s, a.BackupDir())
	case operator.RollBack:
		err = d.rollBack(s, a.Name)
	case operator.Apply:
		if err := os.WriteFile(filepath.Join(d.dir, a.DocumentFile()), []byte(a.Documents), 0o600); err != nil {
			return result, err
		}
		fallthrough
	default:
		_, result.Err = d.insist(a.Region, a.Verb != operator.Apply && a.Verb != operator.Put, a.Args()...)
		result.Uncertain = temporary(result.Err)
	}
	if err != nil {
		return result, err
	}
	return result, d.settle()
}

// temporary reports whether a command has failed for a reason that passes.
func temporary(err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	for _, kind := range []fault.Kind{fault.Unavailable, fault.Busy, fault.Deadline, fault.OutcomeUnknown} {
		if ok && exit.ExitCode() == status.ExitCode(kind) {
			return true
		}
	}
	return false
}

// insist repeats a command after a temporary error or, if it must succeed, after any error.
func (d *dataDriver) insist(region string, mustSucceed bool, args ...string) (out string, err error) {
	err = wait.Poll(d.ctx, d.patience, time.Second, func() error {
		out, err = d.callWithin(d.patience, region, args...)
		if err != nil && !mustSucceed && !temporary(err) {
			return wait.Stop(err)
		}
		return err
	})
	return out, err
}

// settle waits until no region is fenced, and the group could lose any of them if it is in use.
func (d *dataDriver) settle() error {
	for _, s := range d.sites {
		err := d.retry(func(ctx context.Context) error {
			s.native.ResetConnectBackoff()
			s.etcd.ResetConnectBackoff()
			f, err := s.API().GetFederation(ctx, &pb.GetFederationRequest{})
			if err != nil {
				return err
			}
			unsettled := f.GetFence() != pb.Fence_FENCE_NONE || len(f.GetGroup().GetNamespaces()) > 0 && !f.GetGroup().GetSurvivesLoss()
			for _, p := range f.GetProblems() {
				unsettled = unsettled || strings.Contains("survival-fenced survival-no-majority survival-waiting", p.GetCode())
			}
			if unsettled {
				return fmt.Errorf("it has %s, the problems %v, and the group %v", f.GetFence(), f.GetProblems(), f.GetGroup())
			}
			return nil
		})
		if err != nil {
			return operator.Violate(operator.Converges, fmt.Errorf("%s does not recover: %w", s.Name, err))
		}
	}
	return nil
}
