package node

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
)

// claimName is a file with a random number that a folder has from before it uses a join token until it has its identity. With it a join
// that was interrupted gets the same replica id again, and no other folder does.
const claimName = "join-claim"

// Roster is the newest list of members that this node knows. It must not be changed. That of the founders has no addresses.
func (f *Folder) Roster() *roster.Roster {
	if r := f.roster.Load(); r != nil {
		return r
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	r := f.id.Roster
	if r == nil {
		r = &roster.Roster{}
		for name, id := range f.id.Members {
			r.Members = append(r.Members, roster.Member{Name: name, Replica: id, Role: roster.Voter})
		}
		slices.SortFunc(r.Members, func(a, b roster.Member) int { return cmp.Compare(a.Replica, b.Replica) })
		if n := len(r.Members); n > 0 {
			r.Origin, r.Next = r.Members[0].Replica, r.Members[n-1].Replica+1
		}
	}
	f.roster.Store(r)
	return r
}

// Members are the replica ids of the members by name.
func (f *Folder) Members() map[string]uint64 {
	ids := map[string]uint64{}
	for _, m := range f.Roster().Members {
		ids[m.Name] = m.Replica
	}
	return ids
}

// SetRoster stores a newer list of members that has this node.
func (f *Folder) SetRoster(r *roster.Roster) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.id.Format, f.id.Roster = rosterFormat, r
	if err := f.save(); err != nil {
		return err
	}
	f.roster.Store(r)
	return nil
}

// Retire stores that this node was removed from its region, and gives the error with which it ends, now and at every later start.
func (f *Folder) Retire() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.id.Format, f.id.Removed = rosterFormat, true
	_ = f.save() // otherwise the next start learns it from the members again
	return f.removedFault()
}

func (f *Folder) removedFault() error {
	return fault.New(fault.Conflict, "node %s was removed from region %s", f.id.Node, f.id.Region).
		WithHint("disable its service and delete its data directory %s, which can no longer be used; the machine can join again with an empty directory", f.dir)
}

// self is this node as far as the Raft group names it.
func (f *Folder) self() roster.Member {
	return roster.Member{Name: f.id.Node, Replica: f.id.Replica, Claim: f.id.Claim}
}

// Join makes an empty data folder that of a new member; admit uses the token, and gives the roster with that member. A folder that has
// joined already stays as it is. Join gives the replica id.
func Join(dir string, t *roster.Token, admit func(claim string) (*roster.Roster, error)) (uint64, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, folderFault(dir, err)
	}
	_ = atomicfile.Sync(filepath.Dir(filepath.Clean(dir))) // a parent that cannot be read has had the folder before
	lock, err := lockFolder(dir)
	if err != nil {
		return 0, err
	}
	defer lock.Close()
	f := &Folder{dir: dir}
	data, err := os.ReadFile(filepath.Join(dir, identityName))
	if err == nil {
		if f.id, err = parseIdentity(dir, data); err != nil {
			return 0, err
		}
		return f.id.Replica, f.joinedWith(t)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return 0, folderFault(dir, err)
	}
	claim, err := claimOf(dir)
	if err != nil {
		return 0, err
	}
	members, err := admit(claim)
	if err != nil {
		return 0, err
	}
	self := members.Named(t.Node)
	if self == nil || self.Claim != roster.Hash(claim) {
		return 0, fault.New(fault.Internal, "the region admitted node %s but does not list it as a member", t.Node)
	}
	f.id = identity{
		Format: rosterFormat, Region: t.Region, RegionID: t.RegionID, Node: t.Node, Replica: self.Replica, Boot: 1, Claim: self.Claim, Roster: members,
	}
	return self.Replica, f.save()
}

// joinedWith refuses a used folder, unless it is that of the node that a token is for.
func (f *Folder) joinedWith(t *roster.Token) error {
	switch id := f.id; {
	case id.Removed:
		return f.removedFault()
	case id.Claim == "" || id.RegionID != t.RegionID || id.Node != t.Node || id.Replica < t.Lowest:
		return fault.New(fault.Conflict, "data directory %s belongs to node %s of region %s; joining requires an empty directory", f.dir, id.Node, id.Region).
			WithHint("move the directory away, or use a different data-dir; the token was not used")
	}
	return nil
}

// claimOf gives the claim of an unused folder, and makes it if there is none.
func claimOf(dir string) (string, error) {
	if err := holdsOnly(dir, claimName, claimName+".new", identityName+".new"); err != nil {
		return "", err
	}
	claim, err := os.ReadFile(filepath.Join(dir, claimName))
	if errors.Is(err, fs.ErrNotExist) {
		claim = []byte(rand.Text())
		err = atomicfile.Write(filepath.Join(dir, claimName), claim)
	}
	if err != nil {
		return "", folderFault(dir, err)
	}
	return string(claim), nil
}

// dropClaim removes the claim before the replica first runs; saving the identity then syncs the folder.
func (f *Folder) dropClaim() error {
	if err := os.Remove(filepath.Join(f.dir, claimName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return folderFault(f.dir, err)
	}
	return nil
}

// joinUnfinished refuses a folder without an identity in which a join has begun.
func joinUnfinished(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, claimName)); err == nil {
		return fault.New(fault.Conflict, "data directory %s contains an incomplete join", dir).
			WithHint("run `supercluster join` again, or remove the directory to cancel the join")
	}
	return nil
}

// JoinBegun reports whether a folder has the claim of a join that Join can continue.
func JoinBegun(dir string) bool { return joinUnfinished(dir) != nil }
