"""What operators and bad luck do to a cluster. A step ends its own fault, as the manual tells an operator to."""

from ..plan import STEPS
from . import backups, disasters, disks, faults, members, settings, sites, stores, trust, upgrades, users

__all__ = ["STEPS", "backups", "disasters", "disks", "faults", "members", "settings", "sites", "stores", "trust",
           "upgrades", "users"]
