package native

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	"supercluster/api/core"
	"supercluster/internal/base/election"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
)

// peerTimeout bounds a question to the other nodes. One that is late is left out of the answer.
func (api *API) peerTimeout() time.Duration {
	return election.Of(api.cfg.Region).Extend(time.Second, 0.25)
}

// askPeers calls all other live nodes concurrently and passes each response to take, one at a time.
// It omits nodes that time out or do not support the method.
func (api *API) askPeers(ctx context.Context, method uint8, question []byte, take func(node string, answer []byte) error) {
	api.askPeersWithin(ctx, api.peerTimeout(), method, question, take)
}

// AskAllPeers is askPeers for a sum over the region. It returns the members that did not contribute,
// including those that are down.
func (api *API) AskAllPeers(ctx context.Context, method uint8, question []byte, take func(answer []byte) error) (missing []string) {
	return api.askMembers(ctx, api.peerTimeout(), method, question, func(_ string, answer []byte) error { return take(answer) })
}

func (api *API) askMembers(
	ctx context.Context, limit time.Duration, method uint8, question []byte, take func(node string, answer []byte) error,
) (missing []string) {
	answered := map[string]bool{api.cfg.Node: true}
	api.askPeersWithin(ctx, limit, method, question, func(node string, answer []byte) error {
		err := take(node, answer)
		answered[node] = err == nil
		return err
	})
	for _, n := range api.cfg.Region.Nodes() {
		if !answered[n.Name] {
			missing = append(missing, n.Name)
		}
	}
	return missing
}

func (api *API) askPeersWithin(ctx context.Context, limit time.Duration, method uint8, question []byte, take func(node string, answer []byte) error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var (
		taking sync.Mutex
		wait   sync.WaitGroup
	)
	for _, node := range api.cfg.Region.Alive() {
		if node == api.cfg.Node {
			continue
		}
		wait.Go(func() {
			answer, err := api.cfg.Region.Call(ctx, node, method, question)
			if err == nil {
				taking.Lock()
				defer taking.Unlock()
				err = take(node, answer)
			}
			if err != nil {
				api.cfg.Log.Debug("omitting a node that did not respond", "node", node, "method", method, "error", err)
			}
		})
	}
	wait.Wait()
}

// AskTimeout is the default deadline of a call that is relayed to the leader.
const AskTimeout = 15 * time.Second

// askLeader relays a call to the leader, with the permissions of its caller. It returns false if this
// node must serve the call: it is the leader, or the call was already relayed once.
func (api *API) askLeader(ctx context.Context, c *core.Call, req, resp proto.Message) (asked bool, err error) {
	leader := api.cfg.Region.Status().Leader
	switch {
	case c.Relayed || leader == api.cfg.Node:
		return false, nil
	case leader == "":
		return false, fault.New(fault.Unavailable, "the region has no leader, and only the leader has links to other regions").
			WithRetryAfter(time.Second)
	}
	ctx, cancel := core.WithDefaultDeadline(ctx, AskTimeout)
	if cancel != nil {
		defer cancel()
	}
	m := authn.Relay(&c.Principal)
	m.RequestId, m.Method = c.ID(), c.Method
	if m.Request, err = proto.Marshal(req); err != nil {
		return false, fault.Wrap(fault.Internal, err, "cannot forward the call to node %q", leader)
	}
	payload, err := proto.Marshal(m)
	if err != nil {
		return false, fault.Wrap(fault.Internal, err, "cannot forward the call to node %q", leader)
	}
	answer, err := api.cfg.Region.Call(ctx, leader, noderpc.Ask, payload)
	if err != nil {
		return false, err
	}
	if err := proto.Unmarshal(answer, resp); err != nil {
		return false, fault.Wrap(fault.Internal, err, "cannot decode the response from node %q", leader)
	}
	return true, nil
}

// askLeaderIfThere is askLeader for calls that this node can also serve, with less detail.
func (api *API) askLeaderIfThere(ctx context.Context, c *core.Call, req, resp proto.Message) bool {
	asked, err := api.askLeader(ctx, c, req, resp)
	if err != nil {
		api.cfg.Log.Debug("the leader did not respond; serving the call on this node", "method", c.Method, "error", err)
	}
	return asked && err == nil
}
