package operator

import (
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// Secret is the secret that the first region sends to the second in a plan with secrets.
const Secret = "password"

// Placement is a prefix of the namespace `default` and its first home.
type Placement struct{ Prefix, Home string }

// Placements returns the placements with which every region starts, the shortest prefix first.
func Placements() []Placement { return []Placement{{"", "eu"}, {"us/", "us"}} }

// Driver runs the regions of a plan. They start as peers with linked tenants and the Placements.
// An error means that the driver has failed, not that a region has rejected a request.
type Driver interface {
	// Do applies an action without its pause.
	Do(a Action) (Result, error)
	// Observe reads the state of a region, and checks the calls from `web` to some services.
	Observe(region string, services []string) (State, error)
	// Read reads a config entry with a session token, and waits for at most the given time.
	Read(region, name, token string, wait time.Duration) Reading
	Sleep(d time.Duration)
	// Responses returns what the clients of a plan with traffic have received since the last call, in the order of each client.
	// From then on, they also send requests that the denies of these services must refuse.
	Responses(services []string) []Response
}

// Service has a checked instance in each region of a plan with traffic.
const Service = "shop"

// Response is the outcome of a client's request to Service.
type Response struct {
	// Client is unique. It uses the servers of Region if it can, and otherwise those of the plan's first usable region.
	Client, Region string
	// Guard is the name of the deny that covers the request, if any.
	Guard string
	Sent  time.Time
	// Refused is set if a deny took effect, and Forwarded if an instance received the request.
	Refused, Forwarded bool
	// Err is nil if a working instance responded.
	Err error
}

// Result is the outcome of an action.
type Result struct {
	// Err is nil if the action was acknowledged.
	Err error
	// Uncertain is set if the action may have taken effect despite Err.
	Uncertain bool
	// Token is the session token of a write or a deletion.
	Token string
	// Writable has, by prefix, the largest set of regions that accepted writes at one moment of the action.
	Writable map[string][]string
}

// Reading is the outcome of a session read.
type Reading struct {
	// Value is empty if the entry does not exist.
	Value string
	Err   error
	// TimedOut is set if Err only says that the write has not arrived yet.
	TimedOut bool
}

// State is what the clients and operators of a region can read. A driver that cannot read it
// atomically reads the fields up to Superseded in this order.
type State struct {
	// Homes has the home of each prefix. It is empty if the namespace is not federated.
	Homes  map[string]string
	Fenced bool
	// Peers has the age of the copy of each peer, or UnknownAge.
	Peers map[string]time.Duration
	// Records has the values of the config entries, and Denied for each service that rejects `web`.
	Records map[string]string
	// Superseded lists the records that were set aside, in the same form. A deletion has no value.
	Superseded []Record
	// Registered has the sorted names of the services with instances.
	Registered []string
	HasSecret  bool
	Problems   []Problem
	// Writable has the prefixes whose writes the region accepts. A driver sets it only if it observes
	// all regions at the same moment.
	Writable []string
}

// Denied is the value that stands for a deny intention, under the name of its destination.
const Denied = "denied"

// UnknownAge is the age of a copy whose source has not been heard from.
const UnknownAge = time.Duration(1<<63 - 1)

// Record is one version of a config entry or an intention.
type Record struct{ Name, Value string }

// Problem is a state that a region reports as needing an operator.
type Problem struct{ Code, Region, Summary, Command string }

// SetStatus sets Fenced, Peers and Problems. nameOf returns the original name for a region's ID.
func (s *State) SetStatus(status *pb.GetFederationResponse, nameOf func(id string) string) {
	s.Fenced, s.Peers = status.GetFence() != pb.Fence_FENCE_NONE, map[string]time.Duration{}
	for _, p := range status.GetPeers() {
		age := UnknownAge
		if p.GetAge() != nil {
			age = p.GetAge().AsDuration().Round(time.Millisecond)
		}
		s.Peers[nameOf(p.GetRegion().GetId())] = age
	}
	for _, p := range status.GetProblems() {
		s.Problems = append(s.Problems, Problem{p.GetCode(), p.GetRegion(), p.GetSummary(), p.GetCommand()})
	}
}

// reports returns whether the region reports a problem about a peer, or about any if peer is empty.
// The later names of a region start with its original one.
func (s *State) reports(code, peer string) bool {
	return slices.ContainsFunc(s.Problems, func(p Problem) bool { return p.Code == code && strings.HasPrefix(p.Region, peer) })
}

func (s *State) hasPeer(region string) bool {
	_, ok := s.Peers[region]
	return ok
}

// follows reports whether the region has a current copy of a peer.
func (s *State) follows(region string) bool {
	return s.hasPeer(region) && s.Peers[region] < 4*time.Second
}
