package progress

import (
	"testing"
	"time"

	"supercluster/federation/feed"
	"supercluster/test/testutil/bubble"
)

// After a start a region is as old as all its channels, not as those that were answered for first.
func TestAges_EveryChannelCounts(t *testing.T) {
	a, region := NewAges(), [16]byte{1}
	first, second := feed.ChannelID{Region: region, Channel: 1}, feed.ChannelID{Region: region, Channel: 2}
	if _, known := a.Region(region); known {
		t.Error("a region that nothing was heard of has an age")
	}
	a.Expect(first)
	a.Expect(second)
	a.Note(first, a.Stamp(), 0)
	if age, known := a.Region(region); known {
		t.Errorf("the age is %v, though nobody answered for a channel", age)
	}
	if _, heard := a.Newest(region); !heard {
		t.Error("the region was heard")
	}
	told := NewAges()
	if err := told.merge(a.encode(), time.Now()); err != nil {
		t.Fatal(err)
	}
	if age, known := told.Region(region); known {
		t.Errorf("another node takes the age for %v, though nobody answered for a channel", age)
	}
	a.Note(second, a.Stamp(), 0)
	a.Expect(second) // offered again
	if age, known := a.Region(region); !known || age > time.Minute {
		t.Errorf("the age is %v (%v), though both channels were answered for", age, known)
	}
	a.Expect(feed.ChannelID{Region: region, Channel: 3})
	a.Forget(func(n feed.ChannelID) bool { return n.Channel == 3 })
	if _, known := a.Region(region); !known {
		t.Error("a channel that is withheld counts")
	}
	told.Expect(feed.ChannelID{Region: region, Channel: 3})
	if err := told.merge(a.encode(), time.Now()); err != nil {
		t.Fatal(err)
	}
	if _, known := told.Region(region); !known {
		t.Error("a channel that is withheld counts at another node")
	}
}

// What a node says of ages is taken in whole or not at all.
func TestAges_BrokenAnswer(t *testing.T) {
	a := NewAges()
	a.Note(feed.ChannelID{Region: [16]byte{1}, Channel: 1}, a.Stamp(), 0)
	a.Note(feed.ChannelID{Region: [16]byte{2}, Channel: 300}, a.Stamp(), time.Hour)
	whole := a.encode()
	for n := range len(whole) {
		told := NewAges()
		if err := told.merge(whole[:n], time.Now()); err == nil && len(told.fresh) == 2 {
			t.Errorf("%d of %d bytes were taken for all", n, len(whole))
		} else if err != nil && len(told.fresh) > 0 {
			t.Errorf("%d of %d bytes were taken in part: %v", n, len(whole), err)
		}
	}
	if err := NewAges().merge(whole, time.Now()); err != nil {
		t.Error(err)
	}
}

// What was asked for before a read counts on from what was known then, and is answered from again until something is heard.
func TestAges_OfAMoment(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, region := NewAges(), [16]byte{1}
		time.Sleep(time.Minute)
		a.Expect(feed.ChannelID{Region: region, Channel: 1}, feed.ChannelID{Region: region, Channel: 2})
		if _, known := a.snapshot().age(region); known {
			t.Error("a region that nobody answered for has an age")
		}
		a.Note(feed.ChannelID{Region: region, Channel: 1}, a.Stamp(), 0)
		a.Note(feed.ChannelID{Region: region, Channel: 2}, a.Stamp(), 2*time.Second)
		before := a.snapshot()
		if before != a.snapshot() {
			t.Error("it is made again although nothing was heard")
		}
		time.Sleep(time.Second)
		a.Note(feed.ChannelID{Region: region, Channel: 2}, a.Stamp(), 0)
		if age, ok := before.age(region); !ok || age != 3*time.Second {
			t.Errorf("a read that began before says %v, %v; want 3 s", age, ok)
		}
		if age, ok := a.Region(region); !ok || age != time.Second {
			t.Errorf("now it is %v, %v; want 1 s", age, ok)
		}
		if silence, ok := a.Silence(region); !ok || silence != 0 {
			t.Errorf("the silence is %v, %v; want 0 despite the older channel", silence, ok)
		}
		a.Forget(func(n feed.ChannelID) bool { return n.Channel == 1 })
		if age, ok := a.Region(region); !ok || age != 0 {
			t.Errorf("without the older channel it is %v, %v; want 0", age, ok)
		}
	})
}

func TestAges_NobodyMakesThemFresher(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := NewAges()
		n := feed.ChannelID{Region: [16]byte{1}, Channel: 1}
		time.Sleep(time.Minute)
		a.Note(n, a.Stamp()+int64(time.Hour), 0)
		if age := a.Of(n); age != 0 {
			t.Errorf("age %v", age)
		}
		time.Sleep(time.Minute)
		if age := a.Of(n); age != time.Minute {
			t.Errorf("a stamp of the future made it %v old", age)
		}
		a.Note(n, a.Stamp(), -time.Hour)
		time.Sleep(time.Minute)
		if age := a.Of(n); age != time.Minute {
			t.Errorf("a negative age made it %v old", age)
		}
		a.Note(n, 0, 24*365*time.Hour)
		if age := a.Of(n); age != time.Minute {
			t.Errorf("an older answer made it %v old", age)
		}
	})
}
