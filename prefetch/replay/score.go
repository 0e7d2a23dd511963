package replay

// Score compares a policy with the best baseline and the oracle on one trace.
type Score struct {
	Workload string  `json:"workload"`
	Setting  Setting `json:"setting"`
	Result   Result  `json:"result"`
	Best     Result  `json:"best_baseline"`
	Oracle   Result  `json:"oracle"`
	// NoPrefetch is the better of LRU and S3-FIFO without read-ahead.
	NoPrefetch Result `json:"no_prefetch"`
	// G is the share of the stall between the best baseline and the oracle that the policy removes. It is nil where
	// those two are within two points of AU, since there is then nothing to win.
	G *float64 `json:"g"`
	// WAN is the policy's bytes over those of LRU without read-ahead.
	WAN float64 `json:"wan_ratio"`
}

// Evaluate runs a policy, all baselines and the oracle.
func Evaluate(t *Trace, setting Setting, policy Policy) (s Score, err error) {
	s = Score{Workload: t.Name, Setting: setting}
	if s.Result, err = Run(t, setting, policy); err != nil {
		return s, err
	}
	if s.Oracle, err = Run(t, setting, Oracle); err != nil {
		return s, err
	}
	for _, p := range Baselines() {
		r, err := Run(t, setting, p)
		if err != nil {
			return s, err
		}
		if r.AU > s.Best.AU {
			s.Best = r
		}
		if (p == "lru" || p == "s3fifo") && r.AU > s.NoPrefetch.AU {
			s.NoPrefetch = r
		}
		if p == "lru" {
			s.WAN = float64(s.Result.WANBytes) / float64(r.WANBytes)
		}
	}
	if s.Oracle.AU-s.Best.AU >= 0.02 {
		s.G = new(float64(s.Best.Stall-s.Result.Stall) / float64(s.Best.Stall-s.Oracle.Stall))
	}
	return s, nil
}
