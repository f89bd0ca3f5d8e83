package container

import "maps"

// Delete removes a key from a map, and returns the map. Go's maps never shrink, so it returns a
// copy once two thirds of the entries are gone. It keeps the highest number of entries in *peak.
func Delete[K comparable, V any](m map[K]V, key K, peak *int32) map[K]V {
	*peak = max(*peak, int32(len(m)))
	delete(m, key)
	if *peak > 8 && 3*int32(len(m)) < *peak {
		m, *peak = maps.Collect(maps.All(m)), int32(len(m))
	}
	return m
}
