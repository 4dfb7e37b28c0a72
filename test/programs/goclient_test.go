package programs

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func testGoClient(s *session) {
	testTransfers(s)
	testLaggingNodes(s)
	testExpiry(s)

	// A mutex, an election and a watch outlive the leader of the region.
	holder, rival := newLeaseSession(s), newLeaseSession(s)
	mutex, election := concurrency.NewMutex(holder, "mutex"), concurrency.NewElection(holder, "election")
	s.Must(mutex.Lock(s.ctx()))
	s.Must(election.Campaign(s.ctx(), "holder"))
	watch := s.etcd.Watch(s.Context(), "election/", clientv3.WithPrefix(), clientv3.WithRev(election.Header().Revision+1))
	for outage := range outageCount() {
		s.loseLeader()
		value := fmt.Sprint("outage-", outage)
		s.eventually("a proclamation", func(ctx context.Context) error { return election.Proclaim(ctx, value) })
		awaitValue(s, watch, value)
		s.Must(same(concurrency.NewMutex(rival, "mutex").TryLock(s.ctx()), concurrency.ErrLocked))
	}
	fenced := func() bool {
		res, err := s.etcd.Txn(s.ctx()).If(mutex.IsOwner()).Then(clientv3.OpPut("guarded", "")).Commit()
		s.Must(err)
		return !res.Succeeded
	}
	s.Must(same(fenced(), false))
	s.Must(holder.Close())
	s.Must(concurrency.NewMutex(rival, "mutex").Lock(s.ctx()))
	s.Must(same(fenced(), true))
	s.Must(concurrency.NewElection(rival, "election").Campaign(s.ctx(), "rival"))
	awaitValue(s, watch, "rival")
}

func newLeaseSession(s *session) *concurrency.Session {
	lease, err := concurrency.NewSession(s.connect(s.tenant), concurrency.WithTTL(30))
	s.Must(err)
	s.Cleanup(lease.Orphan)
	return lease
}

func awaitValue(s *session, watch clientv3.WatchChan, value string) {
	s.Helper()
	for timeout := time.After(patience); ; {
		select {
		case <-timeout:
			s.Fatalf("no event with the value %q", value)
		case res, open := <-watch:
			if !open || res.Err() != nil {
				s.Fatalf("the watch ended: %v", res.Err())
			}
			for _, event := range res.Events {
				if string(event.Kv.Value) == value {
					return
				}
			}
		}
	}
}

// testTransfers moves units between two accounts in concurrent software transactions, at each isolation level that detects conflicts.
func testTransfers(s *session) {
	const transfers = 10
	levels := []concurrency.Isolation{concurrency.SerializableSnapshot, concurrency.Serializable, concurrency.RepeatableReads}
	transfer := func(stm concurrency.STM) error {
		from, _ := strconv.Atoi(stm.Get("from")) // a missing account is empty
		to, _ := strconv.Atoi(stm.Get("to"))
		stm.Put("from", strconv.Itoa(from-1))
		stm.Put("to", strconv.Itoa(to+1))
		return nil
	}
	results, ctx := make(chan error), s.ctx()
	for _, level := range levels {
		go func() {
			var err error
			for i := 0; i < transfers && err == nil; i++ {
				_, err = concurrency.NewSTM(s.etcd, transfer, concurrency.WithIsolation(level), concurrency.WithAbortContext(ctx))
			}
			results <- err
		}()
	}
	s.Must(errors.Join(<-results, <-results, <-results))
	for key, want := range map[string]int{"from": -transfers * len(levels), "to": transfers * len(levels)} {
		res, err := s.etcd.Get(s.ctx(), key)
		s.Must(err)
		s.Must(same(len(res.Kvs), 1))
		s.Must(same(string(res.Kvs[0].Value), strconv.Itoa(want)))
	}
}

// testLaggingNodes checks that every node serves a serializable read of a revision that another node has just returned. Software
// transactions depend on it, because the client balances their reads over the nodes.
func testLaggingNodes(s *session) {
	for i := range 40 {
		put, err := s.etcd.Put(s.ctx(), "fresh", strconv.Itoa(i))
		s.Must(err)
		get := clientv3.OpGet("fresh", clientv3.WithRev(put.Header.Revision), clientv3.WithSerializable())
		if i%2 == 1 {
			get = clientv3.OpTxn(nil, []clientv3.Op{get}, nil)
		}
		_, err = s.etcd.Do(s.ctx(), get)
		s.Must(err)
	}
}

// testExpiry checks that the mutex of a client that stops renewing its lease passes on, but not before the TTL.
func testExpiry(s *session) {
	const ttl = 5
	granted := time.Now()
	lost, err := concurrency.NewSession(s.etcd, concurrency.WithTTL(ttl))
	s.Must(err)
	s.Must(concurrency.NewMutex(lost, "abandoned").Lock(s.ctx()))
	lost.Orphan()
	s.Must(concurrency.NewMutex(newLeaseSession(s), "abandoned").Lock(s.ctx()))
	if age := time.Since(granted); age < ttl*time.Second {
		s.Fatalf("a lease of %d s expired after %v", ttl, age)
	}
}
