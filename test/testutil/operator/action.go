package operator

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Verb is the type of an action.
type Verb int

// The verbs. The comments name the fields of Action that a verb uses besides Region.
const (
	Write     Verb = iota // Name; the value is Action.Value
	Delete                // Name
	Deny                  // Name is the service that `web` must not call
	Register              // Name is the service
	Withdraw              // withdraws Secret from all regions
	Backup                // Name
	Restore               // Name, NewAddresses
	Rebuild               // NewAddresses
	Move                  // restarts the region on new addresses
	Partition             // Peer; all regions if it is empty
	Reconnect             // ends all partitions
	Adopt                 // Name is the prefix and Peer the new home; Force
	Remove                // Peer
	Invite                // Peer accepts the invitation
	Rename                // Name
	Unfence
	Wait
	MoveHome // Name is the prefix and Peer the new home
	TakeOver // Peer is the lost region; Force
	Retire   // Peer is the new home
	Join     // Peer joins with an invitation that shares the tenant

	LoseMajority // kills all servers but one
	Stop         // stops the processes without ending them; OnlyLeader
	StallDisk    // OnlyLeader
	FillDisk     // leaves little enough space to raise the alarm, or none with Force
	Recover      // ends one of the four faults above
	CutOneWay    // loses the packets to Peer, or to all regions if it is empty; Reconnect ends it
	FailInstance // the instance of Service fails its requests and its check
	MendInstance

	Update       // writes a new version of every kind of data; Force first writes many other keys
	Survive      // turns `survive: region` on, or changes the members; Region is the preferred one, and Peer the witness, if any
	EndSurvival  // Region is the new home
	BackupGroup  // Name
	RestoreGroup // Name
	Crash        // kills the servers, and starts them on their data
	TakeImage    // Name; copies the data directory of a running server
	RestoreImage // Name
	RollBack     // Name; the other regions form a majority from their images, and Region must keep the writes that they lack
	Put          // Name is the kind; RequestID
	Repeat       // repeats the previous command, with its request ID; Force changes the value of a Put
	Apply        // applies the documents as they were after the Update that Name identifies; Documents, RequestID
	verbCount
)

// Action is one step of a plan. Regions keep their original names, which stay valid after a rename.
type Action struct {
	// ID numbers the actions of a generated plan from 1. It is 0 during the repair.
	ID           int
	Verb         Verb
	Region, Peer string
	Name         string
	Force        bool
	NewAddresses bool
	OnlyLeader   bool
	// RequestID and Documents are set by RunData.
	RequestID, Documents string
	// Pause is the time between the action and the next check.
	Pause time.Duration
}

// Value returns the value of a write, which no other write has.
func (a Action) Value() string { return fmt.Sprint("v", a.ID) }

// Args returns the arguments of the CLI, or none if the action is not a single call to a server.
func (a Action) Args() []string {
	var line string
	switch a.Verb {
	case Write:
		line = "config put " + a.Name + " " + a.Value() + " --no-forward"
	case Delete:
		line = "config delete " + a.Name + " --no-forward"
	case Deny:
		line = "intention deny web " + a.Name
	case Register:
		line = "service register " + a.Name + " --id one --address 127.0.0.1 --port 80"
	case Withdraw:
		line = "secret put " + Secret + " --regions="
	case Backup:
		line = "backup create --out " + a.BackupDir()
	case Adopt:
		line = "placement put " + a.Name
		if a.Name == "" {
			line = "namespace federate default"
		}
		line += " --home " + a.Peer + " --adopt"
		if a.Force {
			line += " --force"
		}
	case MoveHome:
		line = "placement move " + a.Name
		if a.Name == "" {
			line = "namespace move default"
		}
		line += " --wait 5s --to " + a.Peer
	case TakeOver:
		line = fmt.Sprintf("region adopt %s --wait 5s --force=%t", a.Peer, a.Force)
	case Retire:
		line = "region retire " + a.Region + " --wait 5s --force --to " + a.Peer
	case Remove:
		line = "region peer remove " + a.Peer
	case Rename:
		line = "region rename " + a.Name
	case Unfence:
		line = "region unfence --yes"
	default:
		line = a.dataCommand()
	}
	return strings.Fields(line)
}

// dataCommand returns the command line of a verb that only plans of data have.
func (a Action) dataCommand() string {
	switch a.Verb {
	case Survive:
		line := "namespace federate default --survive region --home " + a.Region + " --regions " + strings.Join(membersBesides(a.Peer), ",")
		if a.Peer != "" {
			line += " --witness " + a.Peer
		}
		return line
	case EndSurvival:
		return "namespace federate default --survive node --home " + a.Region
	case BackupGroup:
		return "backup create --group --out " + a.BackupDir()
	case Put:
		value := a.Number()
		if a.Name == KindSecret {
			value = "value=" + value
		}
		return fmt.Sprintf("%s put %s %s --request-id %s", a.Name, Updated, value, a.RequestID)
	case Apply:
		return "apply -f " + a.DocumentFile() + " --request-id " + a.RequestID
	default:
		return ""
	}
}

// Number returns the value of an Update or a Put, which no other action has. It is also a valid port.
func (a Action) Number() string { return fmt.Sprint(1000 + a.ID) }

// DocumentFile returns the file that Apply reads.
func (a Action) DocumentFile() string { return "documents-" + a.Name + ".yaml" }

// Separates reports whether a partition cuts the path between two regions.
func (a Action) Separates(x, y string) bool {
	return a.Region == x && (a.Peer == y || a.Peer == "") || a.Region == y && (a.Peer == x || a.Peer == "")
}

// Drops reports whether a partition or a one-way cut loses the packets from one region to another.
func (a Action) Drops(from, to string) bool {
	return a.Separates(from, to) && (a.Verb == Partition || a.Region == from)
}

// BackupDir returns the directory that Backup writes and Restore reads.
func (a Action) BackupDir() string { return "backup-" + a.Region + "-" + a.Name }

// String returns the action as commands. The prompt names the region.
func (a Action) String() string {
	prompt, where := a.Region+"$ supercluster ", ""
	if a.NewAddresses {
		where = " on new addresses"
	}
	switch a.Verb {
	case Restore:
		return prompt + "backup restore " + a.BackupDir() + " --config NODE.yaml   # on all nodes, then start them" + where
	case Rebuild:
		return prompt + "server --config NODE.yaml --bootstrap   # all nodes, with empty data directories" + where
	case Move:
		return prompt + "server --config NODE.yaml   # restart all nodes on new addresses"
	case Partition:
		if a.Peer == "" {
			return "# partition " + a.Region + " from all regions"
		}
		return "# partition " + a.Region + " from " + a.Peer
	case Reconnect:
		return "# end all partitions"
	case Invite:
		return prompt + "region peer invite --out invitation\n" + a.Peer + "$ supercluster region peer accept invitation"
	case Join:
		return prompt + "federation invite --share default --out invitation\n" + a.Peer + "$ supercluster federation join invitation"
	case Wait:
		return "# wait"
	case LoseMajority:
		return "# kill all servers of " + a.Region + " but one"
	case Stop:
		return fmt.Sprintf("# send SIGSTOP to the servers of %s (only the leader: %t)", a.Region, a.OnlyLeader)
	case StallDisk:
		return fmt.Sprintf("# stall the disks of %s (only the leader's: %t)", a.Region, a.OnlyLeader)
	case FillDisk:
		return fmt.Sprintf("# fill the disks of %s (completely: %t)", a.Region, a.Force)
	case Recover:
		return "# repair the servers of " + a.Region
	case CutOneWay:
		return "# drop the packets from " + a.Region + " to " + cmp.Or(a.Peer, "all regions")
	case FailInstance:
		return "# the instance in " + a.Region + " fails"
	case MendInstance:
		return "# the instance in " + a.Region + " works"
	case Update:
		return fmt.Sprintf("# update all data to %s through %s (after many other keys: %t)", a.Number(), a.Region, a.Force)
	case RestoreGroup:
		return prompt + "backup restore " + a.BackupDir() + " --config NODE.yaml --group"
	case Crash:
		return "# kill the servers of " + a.Region + ", and start them"
	case TakeImage:
		return "# copy the disk of " + a.Region + " to image " + a.Name
	case RestoreImage:
		return "# start " + a.Region + " from image " + a.Name
	case RollBack:
		return "# cut " + a.Region + " off, start the others from image " + a.Name + ", write there, and end the cut\n" +
			"# restore the group from the replica that " + a.Region + " has kept"
	case Apply:
		namespace, _, _ := strings.Cut(a.Documents, "\n")
		return prompt + strings.Join(a.Args(), " ") + "   # with " + namespace
	default:
		return prompt + strings.Join(a.Args(), " ")
	}
}
