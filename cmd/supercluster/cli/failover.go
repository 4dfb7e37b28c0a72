package cli

import (
	"fmt"
	"io"
	"strings"
	"sync"

	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/failover"
)

// regionsOf returns the region names in a list of servers, by address.
func regionsOf(list string) map[string]string {
	regions := map[string]string{}
	for entry := range strings.SplitSeq(list, ",") {
		region, address := failover.Split(strings.TrimSpace(entry))
		regions[address] = region
	}
	return regions
}

// named returns addresses with their region names. An address that is not in the target's list is a
// member of the region of its first server.
func (t target) named(addresses []string) (entries []string) {
	for i, address := range addresses {
		region, listed := t.regions[address]
		if !listed || i == 0 && region == "" {
			region = t.regions[t.servers[0]]
		}
		if region != "" {
			address = region + "=" + address
		}
		entries = append(entries, address)
	}
	return entries
}

// answering is the region that served the last federated call of a command.
type answering struct {
	// out is the standard error. It is not App.Err, which a watch discards unless the view changes.
	out io.Writer
	mu  sync.Mutex
	// region is empty for the command's own region.
	region string
}

// set implements client.Config.OnRegion.
func (r *answering) set(region string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch region {
	case r.region:
	case "":
		fmt.Fprintln(r.out, "returned to the region of the first server")
	default:
		fmt.Fprintln(r.out, lines("failed over: region %s answered", region))
	}
	r.region = region
}

func (r *answering) get() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.region
}

// printResync marks the point at which the events of a watch continue in another region, after revision.
func (a *App) printResync(revision uint64) error {
	a.Remark("warning: the watch continues with the revisions of another region, and may have missed changes; read the current state again")
	if a.Flags.Output != OutputTable {
		return a.PrintLine(&structpb.Struct{Fields: map[string]*structpb.Value{"resync": structpb.NewBoolValue(true)}})
	}
	_, err := fmt.Fprintf(a.Out, "%d  resync\n", revision)
	return WriteError(err)
}
