package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/node"
	"supercluster/region/record"
)

// A replica with writes that the group has lost may be their last copy. Its server marks the directory with a file, and deletes it only
// when an operator says so. The server also lists it in the group, so that every member reports it.

const keptPrefix = "survival-kept/"

// The reasons for keeping a replica. They are a stored format that other releases compare too, so they must not be reworded.
const (
	lostByRollback = "a majority of the group's replicas was rolled back"
	lostWhileAway  = "the group was rolled back or restored while one of its replicas was away"
	lostByRestore  = "the group was restored from a backup"
)

// keptReplica is the content of the group's record of a kept replica. The file in its directory has only the first three fields.
type keptReplica struct {
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"`
	// Revision is the last one of its data, or 0 if that is unknown.
	Revision uint64 `json:"revision,omitempty"`
	// Region is the ID of the server's region.
	Region string `json:"region,omitempty"`
	Node   string `json:"node,omitempty"`
	Dir    string `json:"dir,omitempty"`
	// Destroyed tells the server to delete the directory, and then the record.
	Destroyed bool `json:"destroyed,omitempty"`
}

// keptSet has kept replicas by the number in the name of their directory.
type keptSet map[int64]keptReplica

func keptKey(id int64) record.Key { return settingKey(keptPrefix + strconv.FormatInt(id, 10)) }

// isKept reports whether the directory of a replica is marked. It is also true if that cannot be determined.
func isKept(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, node.KeptName))
	return !errors.Is(err, fs.ErrNotExist)
}

// keep marks the directory of a replica.
func (h *Host) keep(dir, reason string, revision uint64) error {
	if isKept(dir) {
		return nil
	}
	data, err := json.Marshal(keptReplica{Since: time.Now().UTC(), Reason: reason, Revision: revision})
	if err != nil {
		return err
	}
	if err := atomicfile.Write(filepath.Join(dir, node.KeptName), data); err != nil {
		return err
	}
	h.cfg.Log.Error("keeping a replica with writes that the group may have lost; see `supercluster federation status`",
		"directory", dir, "reason", reason)
	h.findKept()
	return nil
}

// findKept lists the marked directories of all groups.
func (h *Host) findKept() {
	h.finding.Lock()
	defer h.finding.Unlock()
	all := keptSet{}
	entries, _ := os.ReadDir(h.cfg.Dir) // most servers have no such directory
	for _, e := range entries {
		replicas, err := h.folderOf(e.Name()).allReplicas()
		if err != nil {
			h.cfg.Log.Warn("cannot list the replicas of a group", "group", e.Name(), "error", err)
		}
		for _, s := range replicas {
			if !isKept(s.dir) {
				continue
			}
			var k keptReplica
			data, err := os.ReadFile(filepath.Join(s.dir, node.KeptName))
			if err != nil || json.Unmarshal(data, &k) != nil {
				k.Reason = "the reason is unknown, because " + node.KeptName + " is damaged"
			}
			k.Region, k.Node, k.Dir = h.self, h.cfg.Node, s.dir
			all[s.created] = k
		}
	}
	h.kept.Store(&all)
}

// allKept returns the kept replicas of this server, and those that the group lists.
func (h *Host) allKept() keptSet {
	all := maps.Clone(*h.kept.Load())
	if r := h.replica.Load(); r != nil {
		maps.Copy(all, r.current().kept)
	}
	return all
}

// keptProblems reports each kept replica until an operator has destroyed it. The newest comes first.
func (h *Host) keptProblems() (problems []*pb.FederationProblem) {
	all := h.allKept()
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(all))) {
		k := all[id]
		if k.Destroyed {
			continue
		}
		upTo := ""
		if k.Revision > 0 {
			upTo = fmt.Sprintf(", up to revision %d,", k.Revision)
		}
		problems = append(problems, &pb.FederationProblem{
			Code: "survival-lost-writes", Region: h.name(k.Region),
			Summary: fmt.Sprintf("the surviving namespaces may have lost acknowledged writes, including locks and revocations: %s; "+
				"server %s of region %s has kept them%s since %s; first save them on that server, with its configuration as FILE, "+
				"and review them; only then run `supercluster federation replica destroy %d`",
				k.Reason, k.Node, h.name(k.Region), upTo, k.Since.Format(time.RFC3339), id),
			Command: "supercluster backup create --level local --data-dir " + k.Dir + " --config FILE --out lost-writes",
		})
	}
	return problems
}

// shareKept lists the kept replicas of this server in the group, and deletes those that an operator has destroyed there.
func (h *Host) shareKept(ctx context.Context, r *replica) error {
	h.keeping.Lock()
	defer h.keeping.Unlock()
	own, listed := *h.kept.Load(), r.current().kept
	if len(own)+len(listed) == 0 || r.api.Load() == nil || r.store.Leaderless() > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	for id, k := range own {
		if _, exists := listed[id]; exists {
			continue
		}
		if err := r.storeKept(ctx, id, k, "federation"); err != nil {
			return err
		}
	}
	for id, k := range listed {
		if !k.Destroyed || k.Region != h.self || k.Node != h.cfg.Node {
			continue
		}
		if err := h.removeKept(id); err != nil {
			return err
		}
		txn := &record.Txn{Shard: record.ShardSystem, Writer: writer("federation")}
		txn.Then = []record.TxnOp{{Type: record.TxnDelete, Key: keptKey(id)}}
		if _, err := r.store.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn}); err != nil {
			return err
		}
	}
	return nil
}

func (r *replica) storeKept(ctx context.Context, id int64, k keptReplica, actor string) error {
	value, err := json.Marshal(k)
	if err != nil {
		return err
	}
	txn := &record.Txn{Shard: record.ShardSystem, Writer: writer(actor)}
	txn.Then = []record.TxnOp{{Type: record.TxnPut, Key: keptKey(id), Value: value}}
	_, err = r.store.Propose(ctx, record.Op{Type: record.OpTxn, Txn: txn})
	return err
}

// removeKept deletes a kept replica if this server has it. The path comes from the server's own list, never from the group.
func (h *Host) removeKept(id int64) error {
	k, own := (*h.kept.Load())[id]
	if !own {
		return nil
	}
	defer h.findKept()
	return os.RemoveAll(k.Dir)
}

// DestroyKept deletes a kept replica, or has the server that keeps it do so.
func (h *Host) DestroyKept(
	ctx context.Context, req *pb.DestroyKeptReplicaRequest, principal string,
) (*pb.DestroyKeptReplicaResponse, error) {
	k, found := h.allKept()[req.GetId()]
	if !found {
		return nil, fault.New(fault.NotFound, "this server knows of no kept replica %d", req.GetId()).
			WithHint("`supercluster federation status` lists them; outside the group, send the command to the server that has the replica")
	}
	resp := &pb.DestroyKeptReplicaResponse{Region: h.name(k.Region), Node: k.Node, Directory: k.Dir}
	if req.GetDryRun() {
		return resp, nil
	}
	r, err := h.markDestroyed(ctx, req.GetId(), k, principal)
	if err != nil || r == nil {
		return resp, h.withNames(err)
	}
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	for resp.Pending = true; resp.GetPending() && lifecycle.Sleep(ctx, dutyEvery); {
		_, resp.Pending = r.current().kept[req.GetId()]
	}
	return resp, nil
}

// markDestroyed returns the replica through which it has told the group. If the group does not list the kept replica, it deletes
// the directory itself and returns nil.
func (h *Host) markDestroyed(ctx context.Context, id int64, k keptReplica, principal string) (*replica, error) {
	h.keeping.Lock()
	defer h.keeping.Unlock()
	if r := h.replica.Load(); r != nil && r.current().kept[id].Node != "" {
		k.Destroyed = true
		return r, r.storeKept(ctx, id, k, principal)
	}
	return nil, h.removeKept(id)
}
