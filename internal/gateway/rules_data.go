package gateway

func dataRules() []Rule { return nil }
