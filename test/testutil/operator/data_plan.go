package operator

import (
	"math/rand/v2"
)

// FirstDataSeed is the first seed whose plan moves, restores and updates every kind of data.
const FirstDataSeed = 3001

// dataSteps is the least number of steps in a plan of data, without the updates between them.
const dataSteps = 4

// dataGenerator adds only actions that apply if the earlier ones have succeeded.
type dataGenerator struct {
	generator
	layout layout
	steps  int
	// saves has the actions whose backups, images or documents a later one can use, and layouts their layouts by name.
	saves   []Action
	layouts map[string]layout
}

func generateData(seed uint64) Plan {
	g := &dataGenerator{layout: firstLayout(), layouts: map[string]layout{}}
	g.random, g.Plan = rand.New(rand.NewPCG(seed, 2)), Plan{Regions: dataRegions, Data: true}
	g.update("eu")
	for g.steps < dataSteps {
		g.next()
	}
	return g.Plan
}

func (g *dataGenerator) anyRegion() string { return pick(&g.generator, dataRegions...) }

func (g *dataGenerator) save(a Action) {
	if a.Name == "" {
		a.Name = g.unique("")
	}
	g.saves, g.layouts[a.Name] = append(g.saves, a), g.layout
	g.add(a)
}

func (g *dataGenerator) update(region string) {
	g.save(Action{Verb: Update, Region: region, Force: g.layout.surviving && g.oneIn(2)})
}

// step adds an action and the update that follows it, unless the action does not apply.
func (g *dataGenerator) step(a Action) bool {
	if !g.layout.allows(a, g.layouts[a.Name]) {
		return false
	}
	g.add(a)
	g.layout = g.layout.after(a, g.layouts[a.Name])
	g.steps++
	g.update(g.anyRegion())
	return true
}

func (g *dataGenerator) next() {
	verbs := []Verb{Survive, Survive, Survive, Survive, Survive, Survive, MoveHome, MoveHome, Restore, RestoreImage, Crash, Put, Apply}
	if g.layout.surviving {
		verbs = []Verb{EndSurvival, EndSurvival, EndSurvival, Survive, Survive, Restore, RestoreImage, RestoreGroup, RollBack, Crash, Put, Apply}
	}
	a := Action{Verb: pick(&g.generator, verbs...), Region: g.anyRegion()}
	switch a.Verb {
	case Survive:
		a.Peer = pick(&g.generator, "", "eu", "us", "ap", "ap")
	case MoveHome:
		a.Peer = g.anyRegion()
	case Put:
		a.Name = pick(&g.generator, KindConfig, KindKey, KindSecret)
	case Apply:
		a.Name = pick(&g.generator, g.saved(Update)...).Name
	case Restore:
		g.restore(Backup, a)
		return
	case RestoreImage:
		g.restore(TakeImage, a)
		return
	case RestoreGroup:
		g.restore(BackupGroup, a)
		return
	case RollBack:
		g.rollBack(a)
		return
	default:
	}
	if g.step(a) && a.Verb != Crash && (a.Verb == Put || g.oneIn(4)) {
		g.step(Action{Verb: Repeat, Force: a.Verb == Put && g.oneIn(2)})
	}
}

func (g *dataGenerator) saved(verb Verb) (all []Action) {
	for _, a := range g.saves {
		if a.Verb == verb {
			all = append(all, a)
		}
	}
	return all
}

// restore saves a region or the group, and restores it after an update and, often, a change of the layout.
func (g *dataGenerator) restore(saving Verb, a Action) {
	if !g.layout.allows(a, g.layout) {
		return
	}
	a.Name = g.unique("")
	g.save(Action{Verb: saving, Region: a.Region, Name: a.Name})
	g.update(g.anyRegion())
	for range 2 {
		between := Action{Verb: pick(&g.generator, MoveHome, Survive, EndSurvival), Region: g.anyRegion(), Peer: g.anyRegion()}
		if between.Verb == EndSurvival {
			between.Peer = ""
		}
		if g.layout.after(between, layout{}).allows(a, g.layouts[a.Name]) && g.step(between) {
			break
		}
	}
	g.step(a)
}

// rollBack takes images of a majority, and starts it from them after an update.
func (g *dataGenerator) rollBack(a Action) {
	if !g.layout.allows(a, g.layout) {
		return
	}
	a.Name = g.unique("")
	for _, region := range membersBesides(a.Region) {
		g.save(Action{Verb: TakeImage, Region: region, Name: a.Name})
	}
	g.update(a.Region)
	g.step(a)
}
