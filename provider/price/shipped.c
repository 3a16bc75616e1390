/*
 * shipped.c - the shipped price list, as a string.
 *
 * ccache:disable, because it does not notice a change to an embedded file.
 */
#include "provider/price/pricelist.h"

const char pricelist_shipped[] = {
#embed <etc/prices-converted.txt> suffix(,)
#embed <etc/prices.txt> suffix(,)
	'\0'
};
