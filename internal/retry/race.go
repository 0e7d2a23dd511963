package retry

// maxRaces is how often an operation is tried that keeps losing a race.
const maxRaces = 8

// Race runs try again at once while lost reports that its error is a lost race, a few times at most. It returns the last result.
func Race[T any](lost func(error) bool, try func() (T, error)) (result T, err error) {
	for range maxRaces {
		if result, err = try(); !lost(err) {
			break
		}
	}
	return result, err
}
