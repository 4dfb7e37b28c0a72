package tree

import (
	"reflect"
	"slices"
	"testing"
)

func TestFork_LeavesTheOriginalUnchanged(t *testing.T) {
	original := &Map[int, int]{}
	for i := range 1000 {
		Of(original).Set(i, i)
	}
	header, values := *original, Of(original).Values()

	first, second := Fork(original), Fork(original)
	Of(first).Set(500, -1)
	Of(second).Delete(500)

	if *original != header || !slices.Equal(Of(original).Values(), values) {
		t.Error("the original changed")
	}
	if v, _ := Of(first).Get(500); v != -1 {
		t.Errorf("the first fork has %d, want -1", v)
	}
	if n := Of(second).Len(); n != 999 {
		t.Errorf("the second fork has %d entries, want 999", n)
	}
}

func TestMap_HasNoMethods(t *testing.T) {
	if n := reflect.TypeFor[*Map[int, int]]().NumMethod(); n != 0 {
		t.Errorf("Map has %d methods, which every importer of the registry would compile again", n)
	}
}
