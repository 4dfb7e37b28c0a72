package server

import (
	"context"
	"sync"
	"time"
)

// peerTimeout bounds a question to the other nodes. One that is late is left out of the answer.
const peerTimeout = time.Second

// askPeers asks all other nodes that are alive at once and gives their answers to take, one after the other. Who does not
// answer in time, or is of a version that does not know the method, is left out.
func (s *Server) askPeers(ctx context.Context, method uint8, question []byte, take func(node string, answer []byte) error) {
	s.askPeersWithin(ctx, peerTimeout, method, question, take)
}

func (s *Server) askPeersWithin(ctx context.Context, limit time.Duration, method uint8, question []byte, take func(node string, answer []byte) error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var (
		taking sync.Mutex
		wait   sync.WaitGroup
	)
	for _, node := range s.cfg.Region.Alive() {
		if node == s.cfg.Node {
			continue
		}
		wait.Go(func() {
			answer, err := s.cfg.Region.Call(ctx, node, method, question)
			if err == nil {
				taking.Lock()
				defer taking.Unlock()
				err = take(node, answer)
			}
			if err != nil {
				s.log.Debug("omitting a node that did not respond", "node", node, "method", method, "error", err)
			}
		})
	}
	wait.Wait()
}
