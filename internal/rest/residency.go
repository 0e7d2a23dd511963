package rest

func residencyRoutes() []Route { return nil }
