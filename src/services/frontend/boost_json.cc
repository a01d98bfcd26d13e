// Compiles Boost.JSON's source as part of this module, because it is used without its library.
#include <boost/json/src.hpp>
