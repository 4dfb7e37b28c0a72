package actions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/operator"
	"supercluster/test/testutil/wait"
)

func (d *dataDriver) image(s *site, name string) string {
	return filepath.Join(d.dir, "image-"+s.Name+"-"+name)
}

// copyDir keeps the modes of the files, because a server rejects private keys that others can read.
func (d *dataDriver) copyDir(to, from string) error {
	if out, err := exec.CommandContext(d.ctx, "cp", "-a", from, to).CombinedOutput(); err != nil {
		return fmt.Errorf("cp: %w: %s", err, out)
	}
	return nil
}

// takeImage copies the data directory of a paused server, as a snapshot of its machine would.
func (d *dataDriver) takeImage(s *site, name string) error {
	if err := s.Servers[0].Pause(); err != nil {
		return err
	}
	return errors.Join(d.copyDir(d.image(s, name), s.Folders[0]), s.Servers[0].Resume())
}

// restoreImages kills servers, and starts them from their images once none of them is running.
func (d *dataDriver) restoreImages(name string, sites ...*site) error {
	for _, s := range sites {
		if err := errors.Join(s.KillAll(), s.Erase(), d.copyDir(s.Folders[0], d.image(s, name))); err != nil {
			return err
		}
	}
	for _, s := range sites {
		if err := s.StartAll(d.ctx); err != nil {
			return err
		}
		s.native.ResetConnectBackoff()
	}
	return nil
}

// restoreGroup restores the group on one server, and waits until all regions serve the restored history.
func (d *dataDriver) restoreGroup(s *site, backup string) error {
	if err := d.writeMarker(s, "before "+backup); err != nil {
		return err
	}
	if _, err := d.command("backup", "restore", backup, "--config", s.Configs[0], "--group"); err != nil {
		return err
	}
	for _, member := range d.sites {
		if err := d.awaitMarker(member, "before "+backup, false); err != nil {
			return err
		}
	}
	return nil
}

// writeMarker writes a key that tells two histories of the group apart.
func (d *dataDriver) writeMarker(s *site, key string) error {
	return d.retry(func(ctx context.Context) error {
		_, err := pb.NewKVServiceClient(s.native).PutKey(ctx, &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte(key), Value: []byte("1")}})
		return err
	})
}

func (d *dataDriver) awaitMarker(s *site, key string, exists bool) error {
	return d.retry(func(context.Context) error {
		got := d.Fetch(s.Name, operator.Item{Kind: operator.KindKey, Name: key}, false)[0]
		if got.Err == nil && (got.Value != "") != exists {
			return fmt.Errorf("%s still serves the former history of the group", s.Name)
		}
		return got.Err
	})
}

// rollBack has the other regions form a majority from their images while one is cut off. Once that one has joined them again,
// it restores the group from the replica that it must have kept, so that the checks show whether it has every write.
func (d *dataDriver) rollBack(last *site, image string) error {
	replica, err := openReplica(last.Folders[0])
	if err != nil {
		return err
	}
	defer func() { _ = replica.Close() }()
	var others []*site
	for _, r := range d.Regions {
		if r.Name != last.Name {
			others = append(others, d.sites[r.Name])
		}
	}
	d.setCuts([]operator.Action{{Verb: operator.Partition, Region: last.Name}})
	if err := d.restoreImages(image, others...); err != nil {
		return err
	}
	if err := d.writeMarker(others[0], "after "+image); err != nil {
		return fmt.Errorf("the regions that were rolled back accept no write: %w", err)
	}
	d.setCuts(nil)
	if err := d.awaitMarker(last, "after "+image, true); err != nil {
		return operator.Violate(operator.Converges, fmt.Errorf("%s does not join the others again: %w", last.Name, err))
	}
	if err := d.settle(); err != nil {
		return err
	}
	kept, err := d.awaitReport(last, replica)
	if err != nil {
		return operator.Violate(operator.KeepsLastReplica, err)
	}
	_, err = d.command("backup", "create", "--level", "local", "--data-dir", kept, "--config", last.Configs[0], "--out", "kept-"+image)
	if err != nil {
		return operator.Violate(operator.KeepsLastReplica, err)
	}
	return d.restoreGroup(last, "kept-"+image)
}

// openReplica opens the directory of a server's latest replica of the group, so that it can be recognized under another name.
func openReplica(dataDir string) (*os.File, error) {
	first, err := filepath.Glob(filepath.Join(dataDir, "group", "*", "replica-*"))
	if err != nil {
		return nil, err
	}
	restored, err := filepath.Glob(filepath.Join(dataDir, "group", "*", "history-*", "replica-*"))
	if err != nil || len(first)+len(restored) == 0 {
		return nil, cmp.Or(err, fmt.Errorf("%s has no replica of the group", dataDir))
	}
	byTime := func(a, b string) int { return cmp.Compare(filepath.Base(a), filepath.Base(b)) }
	return os.Open(slices.MaxFunc(append(first, restored...), byTime))
}

// awaitReport waits until `federation status` names the directory of a former replica, and returns its path.
func (d *dataDriver) awaitReport(s *site, replica *os.File) (path string, err error) {
	wanted, err := replica.Stat()
	if err != nil {
		return "", err
	}
	err = d.retry(func(ctx context.Context) error {
		path = ""
		_ = filepath.Walk(filepath.Join(s.Folders[0], "group"), func(name string, info fs.FileInfo, err error) error {
			if err == nil && os.SameFile(info, wanted) {
				path = name
			}
			return nil // the server deletes files meanwhile
		})
		if path == "" {
			return wait.Stop(fmt.Errorf("%s has deleted %s, the last copy of acknowledged writes", s.Name, replica.Name()))
		}
		f, err := s.API().GetFederation(ctx, &pb.GetFederationRequest{})
		for _, p := range f.GetProblems() {
			if strings.Contains(p.GetSummary()+p.GetCommand(), filepath.Base(path)) {
				return nil
			}
		}
		return cmp.Or(err, fmt.Errorf("no problem of %s names %s: %v", s.Name, path, f.GetProblems()))
	})
	return path, err
}
