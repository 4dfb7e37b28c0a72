package keys

import (
	"encoding/hex"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// notation is how keys and values are written in arguments and tables.
type notation struct{ hex bool }

func notationFlag(cmd *cobra.Command) *notation {
	n := &notation{}
	cmd.Flags().BoolVar(&n.hex, "hex", false, "keys and values in arguments and tables are hex")
	return n
}

func (n *notation) parse(field, text string) ([]byte, error) {
	if !n.hex {
		return []byte(text), nil
	}
	b, err := hex.DecodeString(text)
	if err != nil {
		return nil, fault.Field(field, "must be pairs of hex digits, because of --hex")
	}
	return b, nil
}

// key parses an argument that names one key.
func (n *notation) key(text string) ([]byte, error) {
	if text == "" {
		return nil, fault.Field("KEY", "is empty")
	}
	return n.parse("KEY", text)
}

// show returns bytes as one line that is safe for a terminal.
func (n *notation) show(b []byte) string {
	if n.hex {
		return hex.EncodeToString(b)
	}
	return fault.Visible(string(b))
}

// rangeFlags extend a key to a range.
type rangeFlags struct {
	*notation
	prefix, fromKey bool
	end             string
}

func addRangeFlags(cmd *cobra.Command) *rangeFlags {
	r := &rangeFlags{notation: notationFlag(cmd)}
	cmd.Flags().StringVar(&r.end, "end", "", "select the keys from the argument up to, but not including, this key")
	cmd.Flags().BoolVar(&r.fromKey, "from-key", false, "select all keys from the argument on")
	return r
}

func (r *rangeFlags) withPrefix(cmd *cobra.Command) *rangeFlags {
	cmd.Flags().BoolVar(&r.prefix, "prefix", false, "select all keys that start with the argument")
	return r
}

func (r *rangeFlags) bounded() bool { return r.end != "" || r.fromKey }

func (r *rangeFlags) selected(text string) (out *pb.KeyRange, err error) {
	if r.prefix && r.bounded() || r.end != "" && r.fromKey {
		return nil, fault.New(fault.Invalid, "only one of --prefix, --end and --from-key can be used")
	}
	out = &pb.KeyRange{Prefix: r.prefix, FromKey: r.fromKey}
	if !r.prefix && !r.bounded() {
		out.Key, err = r.key(text)
		return out, err
	}
	if out.Key, err = r.parse("KEY", text); err != nil {
		return nil, err
	}
	out.End, err = r.parse("--end", r.end)
	return out, err
}

// conditionFlags make a write conditional.
type conditionFlags struct {
	revision *uint64
	fences   *[]string
}

func addConditionFlags(cmd *cobra.Command) conditionFlags {
	return conditionFlags{
		revision: cmd.Flags().Uint64("if-revision", 0, "fail unless the key was last changed at this revision; 0 is a key that does not exist"),
		fences:   cmd.Flags().StringArray("fence", nil, "LOCK=TOKEN fails unless the fencing token belongs to a current holder of the lock; repeatable"),
	}
}

func (f conditionFlags) compares(cmd *cobra.Command, key []byte) (all []*pb.KeyCompare, err error) {
	if cmd.Flags().Changed("if-revision") {
		if *f.revision > math.MaxInt64 {
			return nil, fault.Field("--if-revision", "is too large")
		}
		all = append(all, &pb.KeyCompare{Range: &pb.KeyRange{Key: key}, Target: pb.Compare_TARGET_MODIFY_REVISION, Number: int64(*f.revision)})
	}
	for _, text := range *f.fences {
		at := strings.LastIndexByte(text, '=')
		token, err := strconv.ParseInt(text[at+1:], 10, 64)
		if at < 1 || err != nil || token < 1 {
			return nil, fault.Field("--fence", "%q is not LOCK=TOKEN", text).
				WithHint(`under ` + "`supercluster lock`" + `, use --fence "$SUPERCLUSTER_LOCK_NAME=$SUPERCLUSTER_LOCK_TOKEN"`)
		}
		all = append(all, &pb.KeyCompare{Range: &pb.KeyRange{Key: []byte(text[:at])}, Target: pb.Compare_TARGET_LOCK, Number: token})
	}
	return all, nil
}

// parseLease parses a lease ID in hex, as etcdctl prints it.
func parseLease(field, text string) (int64, error) {
	id, err := strconv.ParseInt(strings.TrimPrefix(strings.TrimSpace(text), "0x"), 16, 64)
	if err != nil || id == 0 {
		return 0, fault.Field(field, "%q is not a lease ID", text).
			WithHint("use hex from 1 to 7fffffffffffffff, as `supercluster lease list` shows it; IDs in JSON are decimal")
	}
	return id, nil
}

func leaseText(id int64) string {
	if id == 0 {
		return "-"
	}
	return record.LeaseHex(uint64(id))
}

func parseRevision(text string) (uint64, error) {
	revision, err := strconv.ParseUint(text, 10, 64)
	if err != nil || revision == 0 {
		return 0, fault.Field("REVISION", "%q is not a number greater than 0", text)
	}
	return revision, nil
}

func number(n uint64) string { return strconv.FormatUint(n, 10) }

func keysText(n uint64) string { return cli.CountText(n, "key") }
