package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"supercluster/test/testutil/wait"
)

// DataDriver runs the three regions of a plan of data. They start as members of the tenant `default`, whose namespace `default`
// has its home in the first. Its methods repeat a request that fails only because a server is slow or is recovering.
type DataDriver interface {
	// Do applies an action other than Update and Repeat, and waits until the regions have recovered from it. The error is a
	// Violation, or means that the driver has failed.
	Do(a Action) (Result, error)
	// Write applies changes through a region. It returns the versions of secrets and the ciphertexts that it has created.
	Write(region string, changes []Change) ([]Change, error)
	// WriteOtherKeys raises the revision of the store that has the keys well above those of the other stores.
	WriteOtherKeys(region string) error
	// Fetch reads an item once through each API that serves it, or only through the first.
	Fetch(region string, item Item, everyAPI bool) []Fetched
}

// Fetched is the outcome of a read through one API.
type Fetched struct {
	API string
	// Value is empty if the API responded that the item does not exist.
	Value string
	Err   error
	// Linearizable is set if the API promises the latest value.
	Linearizable bool
}

// Violation is the error of a driver that has seen a rule being violated.
type Violation struct {
	Rule Rule
	error
}

// Violate returns a Violation.
func Violate(rule Rule, err error) error { return Violation{rule, err} }

// snapshot is the model at one point of a run.
type snapshot struct {
	layout layout
	values map[Item]string
}

// dataRunner is one run of a plan of data. Its snapshot is what the regions must serve.
type dataRunner struct {
	snapshot
	ctx      context.Context
	driver   DataDriver
	patience time.Duration
	// saved has the model at each backup, image and update, by the name of that action.
	saved   map[string]snapshot
	updates int
	// previous is the last command, and rejected is set if it failed.
	previous Action
	rejected bool
	commands []string
}

// RunData applies a plan of data, and compares every item with a model after each action. A copy may lag for as long as
// patience. It returns the first violation, or nil.
func RunData(ctx context.Context, p Plan, d DataDriver, patience time.Duration) *Failure {
	r := &dataRunner{snapshot: snapshot{firstLayout(), map[Item]string{}}, ctx: ctx, driver: d, patience: patience}
	r.saved = map[string]snapshot{}
	began := time.Now()
	for n, a := range p.Actions {
		err := r.step(a)
		if err == nil {
			r.commands[len(r.commands)-1] += fmt.Sprintf("   # done at %.1f s", time.Since(began).Seconds())
			continue
		}
		rule := Runs
		if v, ok := errors.AsType[Violation](err); ok {
			rule = v.Rule
		}
		return &Failure{Rule: rule, Detail: err.Error(), Steps: n + 1, Commands: r.commands}
	}
	return nil
}

func (r *dataRunner) step(a Action) (err error) {
	then, isSaved := r.saved[a.Name]
	needsSaved := slices.Contains([]Verb{Restore, RestoreImage, RestoreGroup, RollBack, Apply}, a.Verb)
	if needsSaved && !isSaved || !r.layout.allows(a, then.layout) || a.Verb == Repeat && r.previous.ID == 0 {
		r.commands, r.previous = append(r.commands, fmt.Sprintf("# action %d does not apply", a.ID)), Action{}
		return nil
	}
	switch a.Verb {
	case Update:
		err = r.update(a)
	case Repeat:
		err = r.repeat(a)
	default:
		err = r.command(a, then)
	}
	if err != nil {
		return err
	}
	if slices.Contains([]Verb{Update, Backup, BackupGroup, TakeImage}, a.Verb) {
		r.saved[a.Name] = snapshot{r.layout, maps.Clone(r.values)}
	}
	return r.check(a)
}

func (r *dataRunner) update(a Action) error {
	r.commands = append(r.commands, a.String())
	if a.Force {
		if err := r.driver.WriteOtherKeys(r.layout.writer(Item{Kind: KindKey}, a.Region)); err != nil {
			return err
		}
	}
	byWriter := map[string][]Change{}
	for _, c := range changesOf(r.updates, a.Number()) {
		writer := r.layout.writer(c.Item, a.Region)
		byWriter[writer] = append(byWriter[writer], c)
	}
	r.updates++
	for _, region := range slices.Sorted(maps.Keys(byWriter)) {
		created, err := r.driver.Write(region, byWriter[region])
		if err != nil {
			return fmt.Errorf("%s does not accept a write: %w", region, err)
		}
		for _, c := range append(created, byWriter[region]...) {
			r.values[c.Item] = c.Value
		}
	}
	return nil
}

// do runs an action, and reports whether it succeeded. A rejection is an error unless it is allowed.
func (r *dataRunner) do(a Action, mayBeRejected bool) (bool, error) {
	r.commands = append(r.commands, a.String())
	result, err := r.driver.Do(a)
	if err != nil || result.Err == nil {
		return err == nil, err
	}
	if !mayBeRejected || result.Uncertain {
		return false, fmt.Errorf("the command fails: %w", result.Err)
	}
	r.commands = append(r.commands, "#   rejected: "+strings.Join(strings.Fields(result.Err.Error()), " "))
	return false, nil
}

// command runs an action, and changes the model if it succeeds.
func (r *dataRunner) command(a Action, then snapshot) error {
	a.RequestID = fmt.Sprint("request-", a.ID)
	switch a.Verb {
	case Put:
		a.Region = r.layout.writer(Item{Kind: a.Name}, a.Region)
	case Apply:
		a.Documents = then.layout.document()
		for _, item := range then.documents() {
			a.Documents += "\n---\n" + item.Document(then.values[item])
		}
	default:
	}
	done, err := r.do(a, a.Verb == Apply && then.layout.document() != r.layout.document())
	r.previous, r.rejected = a, !done
	if !done {
		return err
	}
	switch a.Verb {
	case Put:
		r.values[Item{a.Name, Updated}] = a.Number()
	case Apply:
		for _, item := range then.documents() {
			r.values[item] = then.values[item]
		}
	case RestoreGroup:
		r.revert(stored, then)
	case Restore, RestoreImage:
		if a.Region == r.layout.holder {
			r.revert(stored, then)
		}
		if a.Region == dataRegions[0] {
			r.revert(regional, then)
		}
	case RollBack:
		if a.Region != dataRegions[0] {
			r.revert(regional, then)
		}
	default:
	}
	r.layout = r.layout.after(a, then.layout)
	return nil
}

// repeat runs the previous command again, which must change nothing. With Force, it reuses the request ID for another value,
// which must be rejected or written.
func (r *dataRunner) repeat(a Action) error {
	again := r.previous
	changed := a.Force && again.Verb == Put
	if changed {
		again.ID = a.ID
	}
	if r.rejected {
		return r.command(again, r.saved[again.Name])
	}
	done, err := r.do(again, changed)
	if done && changed {
		r.values[Item{again.Name, Updated}] = again.Number()
	}
	return err
}

// revert returns the items of a scope to their earlier values.
func (r *dataRunner) revert(of scope, then snapshot) {
	maps.DeleteFunc(r.values, func(item Item, _ string) bool { return item.scope() == of })
	for item, value := range then.values {
		if item.scope() == of {
			r.values[item] = value
		}
	}
}

// items returns the items that can be read, in a fixed order.
func (s snapshot) items() []Item {
	all := slices.SortedFunc(maps.Keys(s.values), func(a, b Item) int { return cmp.Compare(a.String(), b.String()) })
	return slices.DeleteFunc(all, func(item Item) bool { return item.Kind == KindTransitKey })
}

// documents returns the items that an operator would keep in files.
func (s snapshot) documents() []Item {
	return slices.DeleteFunc(s.items(), func(item Item) bool { return !item.Placed() || s.values[item] == "" })
}

// check reads everything back. After an update, it only makes sure that each region has the new values, so that the next step
// cannot lose a write that had not left its region.
func (r *dataRunner) check(after Action) error {
	if after.Verb == Backup || after.Verb == BackupGroup || after.Verb == TakeImage {
		return nil
	}
	for _, region := range dataRegions {
		if err := r.await(region, Change{Item{Kind: KindSetting}, r.layout.setting()}, after); err != nil {
			return Violate(KeepsSetting, err)
		}
	}
	for _, item := range r.items() {
		if after.Verb == Update && r.values[item] != after.Number() && item.Name != Toggled {
			continue
		}
		for _, region := range r.layout.servers(item) {
			if err := r.await(region, Change{item, r.values[item]}, after); err != nil {
				return Violate(ServesData, err)
			}
		}
	}
	return r.checkFormerMembers()
}

// await waits until every API of a region returns a value. A linearizable read must never return another one, except while
// a member has not learned that the group was restored.
func (r *dataRunner) await(region string, want Change, after Action) error {
	return wait.Poll(r.ctx, r.patience, 100*time.Millisecond, func() error {
		for _, got := range r.driver.Fetch(region, want.Item, after.Verb != Update) {
			if got.Err != nil {
				return fmt.Errorf("%s cannot be read in %s through %s: %w", want.Item, region, got.API, got.Err)
			}
			if got.Value == want.Value {
				continue
			}
			err := fmt.Errorf("%s is %q in %s through %s, but must be %q", want.Item, got.Value, region, got.API, want.Value)
			if got.Linearizable && after.Verb != RestoreGroup && after.Verb != RollBack {
				return wait.Stop(err)
			}
			return err
		}
		return nil
	})
}

// checkFormerMembers checks that a client which still lists a former member cannot take a key for deleted.
func (r *dataRunner) checkFormerMembers() error {
	if r.layout.surviving || r.layout.moves == 0 {
		return nil
	}
	for _, region := range membersBesides(r.layout.holder) {
		for _, got := range r.driver.Fetch(region, Item{KindKey, Constant}, true) {
			if got.Err == nil {
				err := fmt.Errorf("%s responds with %q through %s for a key that is in %s", region, got.Value, got.API, r.layout.holder)
				return Violate(RefusesMovedData, err)
			}
		}
	}
	return nil
}
